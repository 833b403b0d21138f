//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"database/sql"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

// newTenantDatabase creates the tables in the public schema and in two others, like an application that runs
// its migrations in one schema per tenant. Connections start in public.
func newTenantDatabase(t *testing.T) (url string) {
	t.Helper()
	t.Parallel()
	url = newDatabase(t)
	execute(t, open(t, "pgx", url), postgresstore.Schema, postgresstore.SchemaIn("tenant1"), postgresstore.SchemaIn("tenant2"))
	return url
}

// openSingleConn opens a pool with one connection, so that the test knows which connection is used.
func openSingleConn(t *testing.T, url string) *sql.DB {
	t.Helper()
	db := open(t, "pgx", url)
	db.SetMaxOpenConns(1)
	return db
}

// Every statement uses the configured schema, regardless of the search_path.
func TestElectionsInAGivenSchema(t *testing.T) {
	url := newTenantDatabase(t)
	const schema = `The "Leaders'" leader_terms`
	execute(t, open(t, "pgx", url), postgresstore.SchemaIn(schema), postgresstore.SchemaIn(schema), postgresstore.GrantsIn(schema, "The Elector"))
	db := open(t, "pgx", electorURL(url))
	options := []postgresstore.Option{postgresstore.WithSchema(schema), pgxlisten.To(electorURL(url))}
	storetest.RunRegister(t, func(*testing.T) register.Register { return postgresstore.NewRegister(db, options...) })

	s := newFixtureOn(t, db, "jobs", options...).AfterQuarantine()
	ctx, tx := s.Begin(s.Acquire(sqltest.TTL).Term, sql.LevelDefault)
	must.Succeed(t, s.Store.Commit(ctx, tx, s.Key))

	s.DB = open(t, "pgx", url)
	execute(t, s.DB, postgresstore.DropIn(schema), postgresstore.DropIn(schema))
	if n := sqltest.QueryInt(t, s.DB, `SELECT count(*) FROM pg_tables WHERE schemaname LIKE 'The%'`); n > 0 {
		t.Errorf("got %d tables after DropIn, want 0", n)
	}
}

// The program's requests change the search_path on the connections of a pool that the election also
// uses.
func TestSearchPathOfRequestsDoesNotAffectElections(t *testing.T) {
	url := newTenantDatabase(t)
	leader := newFixtureOn(t, openSingleConn(t, url), "jobs").AfterQuarantine()
	follower := newFixtureOn(t, openSingleConn(t, url), "jobs")
	lease := leader.Acquire(time.Hour)
	follower.ExpectHeld("before the search_path is set")

	execute(t, leader.DB, `SET search_path = tenant1`)
	execute(t, follower.DB, `SET search_path = tenant2`)
	leader.ExpectRenewal(lease, "in the search_path of a tenant")
	follower.ExpectHeld("in the search_path of a tenant")
	if n := sqltest.QueryInt(t, leader.DB, `SELECT (SELECT count(*) FROM tenant1.leader_elections) + (SELECT count(*) FROM tenant2.leader_elections)`); n != 0 {
		t.Errorf("got %d records in the tenants' schemas, want 0", n)
	}
	for want, commit := range map[bool]func(context.Context, *sql.Tx, string) error{true: leader.Store.Commit, false: postgresstore.Commit} {
		ctx, tx := leader.Begin(lease.Term, sql.LevelDefault)
		if err := commit(ctx, tx, "jobs"); (err == nil) != want {
			t.Errorf("a commit with a tenant's search_path returned %v, want success = %v", err, want)
		}
	}
}

// A pooler passes another program's search_path on to an instance that has just started.
func TestFirstConnectionHasWrongSearchPath(t *testing.T) {
	url := newTenantDatabase(t)
	leader := newFixtureOn(t, openSingleConn(t, url), "jobs").AfterQuarantine()
	lease := leader.Acquire(time.Hour)

	db := openSingleConn(t, url)
	execute(t, db, `SET search_path = tenant1`)
	newFixtureOn(t, db, "jobs", postgresstore.WithSchema("public")).ExpectHeld("with WithSchema")

	second := newFixtureOn(t, db, "jobs").AfterQuarantine()
	wrong := second.Acquire(time.Hour) // as docs/stores/postgres.md warns
	execute(t, db, `SET search_path = tenant2`)
	second.ExpectRenewal(wrong, "after a request has set another search_path")
	db.SetMaxOpenConns(2)
	busy, err := db.Conn(t.Context())
	must.Succeed(t, err)
	defer func() { _ = busy.Close() }()
	if state, err := second.Store.Renew(t.Context(), wrong); err == nil {
		t.Errorf("the second leader's renewal on a new connection got %v, want an error", state.Verdict)
	}
	if state, err := second.Store.Renew(t.Context(), wrong); err != nil || state.Verdict != contract.Lost || !strings.Contains(state.Warning, "WithSchema") {
		t.Errorf("the next renewal got %v, error %v and warning %q; want lost with a warning that recommends WithSchema", state.Verdict, err, state.Warning)
	}
	second.ExpectHeld("after the second leader has lost its lease")
	leader.ExpectRenewal(lease, "after the second leader has lost its lease")
}

// withHook opens a pool that sets the search_path to path() on each new or reused connection.
func withHook(t *testing.T, url string, path func() string) *sql.DB {
	t.Helper()
	config, err := pgx.ParseConfig(url)
	must.Succeed(t, err)
	set := func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, `SET search_path = `+path())
		return err
	}
	db := stdlib.OpenDB(*config, stdlib.OptionAfterConnect(set), stdlib.OptionResetSession(set))
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// A pooler alternates between a connection that another program has modified and an unmodified one.
func TestConnectionsAlternateSearchPaths(t *testing.T) {
	url := newTenantDatabase(t)
	var alternate atomic.Bool
	var uses atomic.Int64
	db := withHook(t, url, func() string {
		if alternate.Load() && uses.Add(1)%2 == 0 {
			return "DEFAULT"
		}
		return "tenant1"
	})
	db.SetMaxOpenConns(1)
	s := newFixtureOn(t, db, "jobs").AfterQuarantine()
	lease := s.Acquire(time.Hour)
	alternate.Store(true)
	var err error
	for range 10 {
		_, err = s.Store.Renew(t.Context(), lease)
		if err != nil {
			break
		}
	}
	if err == nil || !strings.Contains(err.Error(), "search_paths") {
		t.Errorf("got error %v, want one that mentions the search_path", err)
	}
}

// If all connections have the same search_path, however it was set, WithSchema is not needed.
func TestSearchPathOfAllConnections(t *testing.T) {
	url := newTenantDatabase(t)
	for how, db := range map[string]*sql.DB{
		"in the URL":           open(t, "pgx", url+"&search_path=tenant1"),
		"in a connection hook": withHook(t, url, func() string { return "tenant1" }),
	} {
		db.SetMaxIdleConns(0) // each statement uses a new connection
		newFixtureOn(t, db, how).AfterQuarantine()
		if n := sqltest.QueryInt(t, db, `SELECT count(*) FROM tenant1.leader_elections WHERE key = '`+how+`'`); n != 1 {
			t.Errorf("%s: the election's record is not in schema tenant1", how)
		}
	}
}
