package sqltest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// Notes creates the table that leaders write to in the tests of Commit.
const Notes = "CREATE TABLE notes (election varchar(30), term bigint)"

// Commits tests a Store's Commit, which has two halves. The first half checks that the
// transaction's term is still the current one, and the second half commits the transaction.
type Commits struct {
	Fixture func(t *testing.T) Fixture // returns a new election in a database that has the Notes table
	Levels  []sql.IsolationLevel

	Check             func(ctx context.Context, s Fixture, tx *sql.Tx) error // the first half of Commit
	ExtendIdleTimeout string                                                 // SQL that makes the server wait more than 5s for the second half
	CountLockWaits    string                                                 // SQL that counts the transactions waiting for a lock
}

// insertNote begins a transaction in the given term and inserts a row into notes.
func (f Fixture) insertNote(term int64, level sql.IsolationLevel) (context.Context, *sql.Tx) {
	f.Helper()
	ctx, tx := f.Begin(term, level)
	_, err := tx.ExecContext(ctx, fmt.Sprintf("INSERT INTO notes VALUES ('%s', %d)", f.Key, term))
	must.Succeed(f, err)
	return ctx, tx
}

// expectNotes counts this election's committed rows in the table notes whose term is lower than the
// argument before, and checks that the count equals want.
func (f Fixture) expectNotes(before int64, want int) {
	f.Helper()
	if n := QueryInt(f, f.DB, fmt.Sprintf("SELECT COUNT(*) FROM notes WHERE election = '%s' AND term < %d", f.Key, before)); n != want {
		f.Errorf("got %d committed rows from earlier terms, want %d", n, want)
	}
}

// Run runs all tests.
func (c Commits) Run(t *testing.T) {
	for _, level := range c.Levels {
		t.Run("F01LateCommitIsRefused/"+level.String(), func(t *testing.T) { c.lateCommitIsRefused(c.Fixture(t), level) })
	}
	t.Run("NextTermWaitsForACheckedCommit", func(t *testing.T) { c.nextTermWaits(c.Fixture(t)) })
	t.Run("F01PauseBeforeACheckedCommit", func(t *testing.T) { c.pauseBeforeACheckedCommit(c.Fixture(t)) })
	t.Run("WithoutATerm", func(t *testing.T) {
		s := c.Fixture(t)
		tx, err := s.DB.BeginTx(t.Context(), nil)
		must.Succeed(t, err)
		if err := s.Store.Commit(t.Context(), tx, s.Key); !errors.Is(err, fence.ErrNoTerm) {
			t.Errorf("Commit without a term = %v, want ErrNoTerm", err)
		}
		s.expectRolledBack(tx)
	})
}

func (f Fixture) expectRolledBack(tx *sql.Tx) {
	f.Helper()
	if err := tx.Commit(); !errors.Is(err, sql.ErrTxDone) {
		f.Errorf("tx.Commit after a refused Commit = %v, want ErrTxDone", err)
	}
}

// lateCommitIsRefused pauses the leader in the middle of a transaction until another term has
// started.
func (c Commits) lateCommitIsRefused(s Fixture, level sql.IsolationLevel) {
	lease := s.Acquire(TTL)
	ctx, tx := s.insertNote(lease.Term, level)
	s.ExpectRenewal(lease, "in a transaction") // a renewal must not invalidate the transaction
	must.Succeed(s, s.Store.Commit(ctx, tx, s.Key))

	ctx, tx = s.insertNote(lease.Term, level)
	s.Release(lease)
	next := s.Acquire(TTL)
	err := s.Store.Commit(ctx, tx, s.Key)
	stale, isStale := errors.AsType[*fence.StaleError](err)
	if isStale && *stale != (fence.StaleError{Resource: s.Key, Term: lease.Term, Highest: next.Term}) || !isStale && level <= sql.LevelReadCommitted || err == nil {
		s.Errorf("Commit in an old term = %v, want a StaleError (or, above READ COMMITTED, any error)", err)
	}
	s.expectRolledBack(tx)
	s.expectNotes(next.Term, 1)
}

// nextTermWaits checks that a transaction between its check and its commit blocks the next term,
// but not renewals, releases or other commits.
func (c Commits) nextTermWaits(s Fixture) {
	lease := s.Acquire(TTL)
	ctx, tx := s.insertNote(lease.Term, sql.LevelDefault)
	must.Succeed(s, c.Check(ctx, s, tx))
	_, err := tx.ExecContext(ctx, c.ExtendIdleTimeout)
	must.Succeed(s, err)
	s.ExpectRenewal(lease, "before a checked commit")
	otherCtx, other := s.insertNote(lease.Term, sql.LevelDefault)
	must.Succeed(s, s.Store.Commit(otherCtx, other, s.Key))
	s.Release(lease)

	next := make(chan contract.Lease, 1)
	go func() { next <- s.Acquire(TTL) }()
	await.That(s, "the next term to wait", func() bool {
		time.Sleep(150 * time.Millisecond) // InnoDB returns a cached result if it is queried sooner
		return QueryInt(s, s.DB, c.CountLockWaits) > 0
	})
	if len(next) > 0 {
		s.Error("the next term started before the checked transaction committed")
	}
	must.Succeed(s, tx.Commit())
	s.expectNotes((<-next).Term, 2)
}

// pauseBeforeACheckedCommit checks that a leader that pauses between its check and its commit
// delays the next term by only a few seconds, and cannot commit afterward.
func (c Commits) pauseBeforeACheckedCommit(s Fixture) {
	lease := s.Acquire(TTL)
	ctx, tx := s.insertNote(lease.Term, sql.LevelDefault)
	must.Succeed(s, c.Check(ctx, s, tx))
	s.Release(lease)
	next := s.Acquire(TTL)
	if err := tx.Commit(); err == nil {
		s.Error("the old term's transaction committed during the next term, want an error")
	}
	s.expectNotes(next.Term, 0)
}
