//go:build linux || darwin

package postgresstore_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/internal/proof/closedtest"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/postgresstore"
)

func TestClosedClientEndsTheElection(t *testing.T) {
	t.Parallel()
	url := onServer(t)
	eachDriver(t, func(t *testing.T, driver string) {
		t.Parallel()
		db := open(t, driver, url)
		closedtest.Run(t, postgresstore.New(db), func() { _ = db.Close() })
	})
	t.Run("pgxpool", func(t *testing.T) {
		t.Parallel()
		pool, err := pgxpool.New(t.Context(), url)
		must.Succeed(t, err)
		db := stdlib.OpenDBFromPool(pool)
		defer func() { _ = db.Close() }()
		closedtest.Run(t, postgresstore.New(db), pool.Close)
	})
}
