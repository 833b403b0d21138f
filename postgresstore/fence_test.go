//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

// The tests of package fence that need a database are here, because that package has no driver.

// journal is the resource that leaders write to. Its fence table is named with an SQL keyword.
type journal struct {
	*testing.T
	db   *sql.DB
	name string
}

var guard = fence.SQL{Table: "app.order"}

func newJournal(t *testing.T) journal {
	t.Helper()
	db := open(t, "pgx", sharedServerURL(t))
	schema, err := guard.Schema()
	must.Succeed(t, err)
	execute(t, db, `CREATE SCHEMA IF NOT EXISTS app`, schema, `CREATE TABLE IF NOT EXISTS app.lines (journal text, number serial, term bigint)`)
	return journal{t, db, rand.Text()}
}

func (j journal) in(term int64) context.Context {
	return leaderelection.ContextWithTerm(j.Context(), term)
}

func (j journal) begin(level sql.IsolationLevel) *sql.Tx {
	j.Helper()
	tx, err := j.db.BeginTx(j.Context(), &sql.TxOptions{Isolation: level})
	must.Succeed(j.T, err)
	j.Cleanup(func() { _ = tx.Rollback() })
	return tx
}

func (j journal) write(term int64) error {
	return guard.InTx(j.in(term), j.db, j.name, func(tx *sql.Tx) error { return j.line(tx, term) })
}

func (j journal) line(tx *sql.Tx, term int64) error {
	_, err := tx.Exec(`INSERT INTO app.lines (journal, term) VALUES ($1, $2)`, j.name, term)
	return err
}

// expect checks that the journal has lines from these terms, in order.
func (j journal) expect(want ...int64) {
	j.Helper()
	rows, err := j.db.Query(`SELECT term FROM app.lines WHERE journal = $1 ORDER BY number`, j.name)
	must.Succeed(j.T, err)
	defer func() { _ = rows.Close() }()
	var lines []int64
	for rows.Next() {
		var term int64
		must.Succeed(j.T, rows.Scan(&term))
		lines = append(lines, term)
	}
	must.Succeed(j.T, rows.Err())
	if !slices.Equal(lines, want) {
		j.Errorf("got journal lines from terms %v, want %v", lines, want)
	}
}

func (j journal) expectStale(err error, term, highest int64) {
	j.Helper()
	stale := (*fence.StaleError)(nil)
	if !errors.As(err, &stale) || *stale != (fence.StaleError{Resource: j.name, Term: term, Highest: highest}) {
		j.Errorf("got error %v, want a StaleError for term %d with highest term %d", err, term, highest)
	}
}

// A term can be any int64. A float64 cannot distinguish adjacent terms above 2^53.
func TestFenceAcceptsOnlyTheHighestTerm(t *testing.T) {
	j := newJournal(t)
	terms := []int64{9, 10, 1 << 53, 1<<53 + 1, 1<<53 + 2, 1<<63 - 1}
	for _, term := range terms {
		must.Succeed(t, j.write(term))
		j.expectStale(j.write(term-1), term-1, term)
	}
	j.expect(terms...)
}

// The old leader is paused inside a transaction. If it read before the next leader wrote,
// PostgreSQL rejects the transaction at the higher isolation levels.
func TestF01LateWriteIsRefused(t *testing.T) {
	for _, level := range []sql.IsolationLevel{sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable} {
		t.Run(level.String(), func(t *testing.T) {
			j := newJournal(t)
			late := j.begin(level)
			must.Succeed(t, late.QueryRow(`SELECT count(*) FROM app.lines`).Scan(new(int)))
			must.Succeed(t, j.write(8))
			err := guard.Check(j.in(7), late, j.name)
			if level == sql.LevelReadCommitted {
				j.expectStale(err, 7, 8)
			} else if err == nil || !strings.Contains(err.Error(), "40001") {
				t.Errorf("got error %v, want a serialization failure", err)
			}
			must.Be(t, late.Commit(), sql.ErrTxDone)
			j.expectStale(guard.Check(j.in(7), j.begin(level), j.name), 7, 8)
		})
	}
}

// Between the check and the commit, neither the next leader nor the previous one can pass the
// fence. That also holds for the very first term, when there is no row to lock.
func TestFenceSerializesTransactions(t *testing.T) {
	for _, earlier := range []int64{0, 1} {
		for _, second := range []int64{7, 9} {
			j := newJournal(t)
			if earlier > 0 {
				must.Succeed(t, guard.InTx(j.in(earlier), j.db, j.name, func(*sql.Tx) error { return nil }))
			}
			first := j.begin(sql.LevelDefault)
			must.Succeed(t, guard.Check(j.in(8), first, j.name))
			result := make(chan error, 1)
			go func() { result <- j.write(second) }()
			await.That(t, "the second transaction to block", func() bool { return sqltest.QueryInt(t, j.db, countLockWaits+`'INSERT INTO "app"."order"%'`) > 0 })
			must.Succeed(t, j.line(first, 8))
			must.Succeed(t, first.Commit())
			if second > 8 {
				must.Succeed(t, <-result)
				j.expect(8, second)
			} else {
				j.expectStale(<-result, second, 8)
				j.expect(8)
			}
		}
	}
}

func TestInTxRollsBackOnFailure(t *testing.T) {
	j := newJournal(t)
	broken := errors.New("broken")
	must.Be(t, guard.InTx(j.in(7), j.db, j.name, func(tx *sql.Tx) error { return errors.Join(j.line(tx, 7), broken) }), broken)
	ctx, end := context.WithCancel(j.in(7)) // as at the end of the term
	if err := guard.InTx(ctx, j.db, j.name, func(tx *sql.Tx) error { defer end(); return j.line(tx, 7) }); err == nil {
		t.Error("InTx succeeded after its context was canceled, want an error")
	}
	func() {
		defer func() {
			if value := recover(); value != "oops" {
				t.Errorf("recovered %v, want the panic value \"oops\"", value)
			}
		}()
		_ = guard.InTx(j.in(7), j.db, j.name, func(tx *sql.Tx) error { must.Succeed(t, j.line(tx, 7)); panic("oops") })
	}()
	j.expect()
}

// A program that ignores the error from Check must not be able to commit.
func TestRejectedTransactionCannotBeCommitted(t *testing.T) {
	j := newJournal(t)
	for name, check := range map[string]func(*sql.Tx) error{
		"no term":       func(tx *sql.Tx) error { return guard.Check(t.Context(), tx, j.name) },
		"no resource":   func(tx *sql.Tx) error { return guard.Check(j.in(7), tx, "") },
		"a wrong table": func(tx *sql.Tx) error { return fence.SQL{Table: "fences; drop"}.Check(j.in(7), tx, j.name) },
	} {
		tx := j.begin(sql.LevelDefault)
		if err := check(tx); err == nil {
			t.Errorf("%s: Check succeeded, want an error", name)
		}
		if err := tx.Commit(); !errors.Is(err, sql.ErrTxDone) {
			t.Errorf("%s: Commit returned %v, want sql.ErrTxDone", name, err)
		}
	}
}

type fixture = sqltest.Fixture

// newFixture returns an election without a leader on the shared server.
func newFixture(t *testing.T) fixture {
	t.Helper()
	return newFixtureOn(t, open(t, "pgx", sharedServerURL(t)), rand.Text()).AfterQuarantine()
}

func newFixtureOn(t *testing.T, db *sql.DB, key string, options ...postgresstore.Option) fixture {
	return fixture{T: t, DB: db, Key: key, Store: postgresstore.New(db, options...)}
}

func TestCommit(t *testing.T) {
	t.Parallel()
	sqltest.Commits{
		Fixture:           newFixture,
		Levels:            []sql.IsolationLevel{sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable},
		Check:             func(ctx context.Context, s fixture, tx *sql.Tx) error { return postgresstore.Check(ctx, tx, s.Key) },
		ExtendIdleTimeout: `SET LOCAL idle_in_transaction_session_timeout = '1min'`,
		CountLockWaits:    countLockWaits + `'WITH swapped%'`,
	}.Run(t)
}

// Commit must also work for native pgx transactions and for writers that have no Store.
func TestOtherCommits(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	conn, err := pgx.Connect(t.Context(), sharedServerURL(t))
	must.Succeed(t, err)
	defer func() { _ = conn.Close(context.WithoutCancel(t.Context())) }()
	lease := s.Acquire(sqltest.TTL)
	ctx := leaderelection.ContextWithTerm(t.Context(), lease.Term)
	commits := map[string]func() error{
		"CommitPgx": func() error {
			tx, err := conn.Begin(ctx)
			must.Succeed(t, err)
			return postgresstore.CommitPgx(ctx, s.Store.(*postgresstore.Store), tx, s.Key)
		},
		"Commit": func() error {
			tx, err := s.DB.BeginTx(ctx, nil)
			must.Succeed(t, err)
			return postgresstore.Commit(ctx, tx, s.Key)
		},
	}
	for name, commit := range commits {
		if err := commit(); err != nil {
			t.Errorf("%s in the current term returned %v, want nil", name, err)
		}
	}
	s.Release(lease)
	s.Acquire(sqltest.TTL)
	for name, commit := range commits {
		if err := commit(); !errors.Is(err, fence.ErrStale) {
			t.Errorf("%s in an earlier term returned %v, want fence.ErrStale", name, err)
		}
	}
}
