//go:build linux || darwin

package postgresstore_test

import (
	"database/sql"
	"errors"
	"os/exec"
	"regexp"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/internal/testkit/formats"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/postgresstore"
)

// The database also has a fence table, because package fence has no driver to test its format with.
func TestStoredFormats(t *testing.T) {
	t.Parallel()
	formats.Election(t, "postgres.sql", func(t *testing.T) formats.Server {
		url := newDatabase(t)
		db := open(t, "pgx", url)
		execute(t, db, postgresstore.Schema)
		pass := func(term int64) error {
			return fence.SQL{}.InTx(leaderelection.ContextWithTerm(t.Context(), term), db, "reports", func(*sql.Tx) error { return nil })
		}
		save := func() []byte {
			fences, err := fence.SQL{}.Schema()
			must.Succeed(t, err)
			execute(t, db, fences)
			must.Succeed(t, pass(7))
			dump := must.Run(t, exec.Command(postgrestest.Program(t, "pg_dump"), "--inserts", "--no-owner", "--no-privileges", url))
			return regexp.MustCompile(`(?m)^(--.*|\\.*|SET .*|SELECT pg_catalog.set_config.*|)\n`).ReplaceAll(dump, nil) // drops comments, psql commands and settings
		}
		load := func(dump []byte) {
			execute(t, db, "DROP SCHEMA public CASCADE; CREATE SCHEMA public", string(dump), postgresstore.Schema) // Schema runs last, as in an upgrade
			var stale *fence.StaleError
			if err := pass(6); !errors.As(err, &stale) || stale.Highest != 7 {
				t.Errorf("term 6 after term 7: got error %v, want a StaleError with highest term 7", err)
			}
			must.Succeed(t, pass(8))
		}
		return formats.Server{Store: postgresstore.New(db), Save: save, Load: load, ListsFollowers: true}
	})
}
