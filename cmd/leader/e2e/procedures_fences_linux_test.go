package e2e

import (
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/fence/redisfence"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

// This file runs the procedures for fenced writes.

// The application has its own user, with only the grant under "Fenced writes".
func TestProcedureFencePostgresWrites(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := startPostgres(t)
		f.use(postgresURL(server.Addr()))
		term := f.launch().term
		grant := regexp.MustCompile("`(GRANT [^`]* ON leader_terms)`").FindStringSubmatch(contentOf(storePages + "postgres.md"))
		if grant == nil {
			t.Fatal("docs/stores/postgres.md names no grant for fenced writes")
		}

		psql(t, server.URL(), "CREATE USER app PASSWORD 'app'; "+grant[1]+" TO app")

		db := sqltest.Open(t, "pgx", server.URL()+"&user=app&password=app")
		for term, want := range map[int64]error{term: nil, term - 1: fence.ErrStale} {
			tx, err := db.BeginTx(t.Context(), nil)
			must.Succeed(t, err)
			got := postgresstore.Commit(leaderelection.ContextWithTerm(t.Context(), term), tx, "jobs")
			if !errors.Is(got, want) {
				f.problemf("a commit in term %d: got %v, want %v", term, got, want)
			}
		}
	})
}

// This is "If the fence rejects the current leader" in docs/guides/fencing.md.
func TestProcedureResetFence(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server, url := startRedis(t), postgrestest.Start(t).URL()
		f.use(redisURL(server.Addr()))
		term := f.launch().term
		schema, err := fence.SQL{}.Schema()
		must.Succeed(t, err)
		psql(t, url, schema)
		db := sqltest.Open(t, "pgx", url)
		write := func(term int64) [2]error {
			ctx := leaderelection.ContextWithTerm(t.Context(), term)
			return [2]error{
				redisfence.New(server.Client(t), "fence").Check(ctx),
				fence.SQL{}.InTx(ctx, db, "report", func(*sql.Tx) error { return nil }),
			}
		}
		expect := func(term int64, want error) {
			if got := write(term); !errors.Is(got[0], want) || !errors.Is(got[1], want) {
				t.Errorf("writes in term %d: got %v, want %v", term, got, want)
			}
		}
		expect(2*term, nil) // another election's term
		expect(term, fence.ErrStale)

		redisCLI(t, server, "SET", "fence", strconv.FormatInt(term, 10))
		psql(t, url, fmt.Sprint("UPDATE fences SET term = ", term))

		expect(term, nil)
		expect(term-1, fence.ErrStale)
	})
}
