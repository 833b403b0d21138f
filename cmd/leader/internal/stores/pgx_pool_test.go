//go:build linux || darwin

package stores

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// This test is not in postgresstore, because the pgx that its module requires lacks New2.
func TestOpenDBExplainsAPoolFromNew2(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).URL()
	pool, err := pgxpool.New2(t.Context(), url, pgxpool.Options{})
	must.Succeed(t, err)
	defer pool.Close()

	copied := pgxlisten.OpenDB(pool)
	defer copied.Close()
	for call, err := range map[string]error{
		"CreateTables": postgresstore.CreateTables(t.Context(), copied),
		"Acquire":      acquireAndRelease(t, copied),
	} {
		explained, ok := errors.AsType[*leaderelection.ConfigurationError](err)
		if !ok || !strings.Contains(explained.Remedy, "stdlib.OpenDB2") {
			t.Errorf("%s: got %v, want a configuration error that advises stdlib.OpenDB2", call, err)
		}
	}

	advised := stdlib.OpenDB2(url, stdlib.Options2{})
	defer advised.Close()
	must.Succeed(t, postgresstore.CreateTables(t.Context(), advised))
	must.Succeed(t, acquireAndRelease(t, advised))
}

func acquireAndRelease(t *testing.T, db *sql.DB) error {
	t.Helper()
	election, err := leaderelection.New(postgresstore.New(db, pgxlisten.On(db)), leaderelection.NewConfig("jobs"))
	must.Succeed(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	term, err := leaderelection.Acquire(ctx, election)
	if err != nil {
		return err
	}
	return term.Release()
}
