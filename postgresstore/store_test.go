//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/publictext"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

func TestOnlyLeadersGetMoreConnections(t *testing.T) {
	sqltest.OnlyLeadersGetMoreConnections(t, func(db *sql.DB) contract.Store { return postgresstore.New(db) })
}

// lib/pq has the server convert its text from UTF-8, whereas pgx sends text as if it were in the
// database's encoding, so the two drivers get different errors.
func TestFailedJobIsRecordedInAnyEncoding(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, driver, encoding, text, want string }{
		{name: "untranslatable", driver: "postgres", encoding: "LATIN1", text: "5 € short", want: "5 ? short"},
		{name: "translatable", driver: "postgres", encoding: "LATIN1", text: "café", want: "café"},
		{name: "invalid bytes", driver: "pgx", encoding: "EUC_JP", text: "5 € short", want: "5 ? short"},
		{name: "NUL", driver: "pgx", encoding: "UTF8", text: "5 €\x00", want: "5 €?"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := inDatabaseWithEncoding(t, test.driver, test.encoding)
			failure := publictext.Error(test.text)
			_, err := runJobOnce(s, failure)
			must.Be(t, err, failure)

			run, err := runJobOnce(s, errors.New("the job ran again"))
			if !errors.Is(err, leaderelection.ErrRunFailed) || run.Result != test.want {
				t.Errorf("the next instance got the result %q and the error %v, want %q and ErrRunFailed", run.Result, err, test.want)
			}
			execute(t, s.DB, `SELECT record->>'Holder' FROM leader_elections`) // as in the package comment
		})
	}
}

func TestDeclinedJobIsRecordedInAnyEncoding(t *testing.T) {
	t.Parallel()
	s := inDatabaseWithEncoding(t, "postgres", "LATIN1")
	// Once keeps waiting for another instance to run the job, until the test ends.
	var waiting sync.WaitGroup
	waiting.Go(func() {
		_, _ = runJobOnce(s, fmt.Errorf("%w: %w", publictext.Error("5 € short"), leaderelection.ErrResigned))
	})
	t.Cleanup(waiting.Wait)

	await.That(t, "the record of the declined run", func() bool {
		found, err := s.Store.Inspect(t.Context(), s.Key, 0)
		must.Succeed(t, err)
		return found.Undone != nil && strings.HasPrefix(found.Undone.Result, "5 ? short")
	})
}

func inDatabaseWithEncoding(t *testing.T, driver, encoding string) fixture {
	t.Helper()
	name := "of_" + strings.ToLower(rand.Text())
	create := fmt.Sprintf(`CREATE DATABASE %s ENCODING '%s' LOCALE 'C' TEMPLATE template0`, name, encoding)
	execute(t, open(t, "pgx", sharedServerURL(t)), create)
	db := open(t, driver, database(sharedServerURL(t), name))
	execute(t, db, postgresstore.Schema)
	return newFixtureOn(t, db, election).AfterQuarantine()
}

// runJobOnce calls Once on a new instance, with a job that returns result.
func runJobOnce(s fixture, result error) (leaderelection.Run, error) {
	instance, err := leaderelection.New(postgresstore.New(s.DB), leaderelection.NewConfig(s.Key))
	if err != nil {
		return leaderelection.Run{}, err
	}
	ctx, cancel := context.WithTimeout(s.Context(), waitTimeout)
	defer cancel()
	return instance.Once(ctx, time.Hour, func(context.Context) error { return result })
}
