//go:build linux || darwin

package postgresstore_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/postgresstore"
)

func TestClosedClientEndsTheElection(t *testing.T) {
	t.Parallel()
	url := sharedServerURL(t)
	eachDriver(t, func(t *testing.T, driver string) {
		t.Parallel()
		db := open(t, driver, url)
		storecases.EndsWhenClientCloses(t, postgresstore.New(db), func() { _ = db.Close() })
	})
	t.Run("pgxpool", func(t *testing.T) {
		t.Parallel()
		pool, err := pgxpool.New(t.Context(), url)
		must.Succeed(t, err)
		db := stdlib.OpenDBFromPool(pool)
		defer func() { _ = db.Close() }()
		storecases.EndsWhenClientCloses(t, postgresstore.New(db), pool.Close)
	})
}
