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

// Commits tests a Store's Commit.
type Commits struct {
	Seat   func(t *testing.T) Seat // returns a new election in a database that has the Notes table
	Levels []sql.IsolationLevel

	Check   func(ctx context.Context, s Seat, tx *sql.Tx) error // the first half of Commit
	Patient string                                              // SQL that makes the server wait more than 5s for the second half
	Waits   string                                              // SQL that counts the transactions waiting for a lock
}

// note begins a transaction in a term, and writes.
func (s Seat) note(term int64, level sql.IsolationLevel) (context.Context, *sql.Tx) {
	s.Helper()
	ctx, tx := s.Begin(term, level)
	_, err := tx.ExecContext(ctx, fmt.Sprintf("INSERT INTO notes VALUES ('%s', %d)", s.Key, term))
	must.Succeed(s, err)
	return ctx, tx
}

// notes expects so many to be committed of terms before one.
func (s Seat) notes(before int64, want int) {
	s.Helper()
	if n := Number(s, s.DB, fmt.Sprintf("SELECT COUNT(*) FROM notes WHERE election = '%s' AND term < %d", s.Key, before)); n != want {
		s.Errorf("%d notes of earlier terms are committed, want %d", n, want)
	}
}

// Run runs all tests.
func (c Commits) Run(t *testing.T) {
	for _, level := range c.Levels {
		t.Run("F01LateCommitIsRefused/"+level.String(), func(t *testing.T) { c.lateCommitIsRefused(c.Seat(t), level) })
	}
	t.Run("NextTermWaitsForACheckedCommit", func(t *testing.T) { c.nextTermWaits(c.Seat(t)) })
	t.Run("F01PauseBeforeACheckedCommit", func(t *testing.T) { c.pauseBeforeACheckedCommit(c.Seat(t)) })
	t.Run("WithoutATerm", func(t *testing.T) {
		s := c.Seat(t)
		tx, err := s.DB.BeginTx(t.Context(), nil)
		must.Succeed(t, err)
		if err := s.Store.Commit(t.Context(), tx, s.Key); !errors.Is(err, fence.ErrNoTerm) {
			t.Errorf("%v, want ErrNoTerm", err)
		}
		s.isRolledBack(tx)
	})
}

func (s Seat) isRolledBack(tx *sql.Tx) {
	s.Helper()
	if err := tx.Commit(); !errors.Is(err, sql.ErrTxDone) {
		s.Errorf("what was refused can be committed: %v", err)
	}
}

// lateCommitIsRefused: the leader is paused in the middle of a transaction, and somebody else leads when it goes on.
func (c Commits) lateCommitIsRefused(s Seat, level sql.IsolationLevel) {
	lease := s.Take(TTL)
	ctx, tx := s.note(lease.Term, level)
	s.Renews(lease, "in a transaction") // which is no reason to refuse it
	must.Succeed(s, s.Store.Commit(ctx, tx, s.Key))

	ctx, tx = s.note(lease.Term, level)
	s.Release(lease)
	next := s.Take(TTL)
	err := s.Store.Commit(ctx, tx, s.Key)
	stale, isStale := errors.AsType[*fence.StaleError](err)
	if isStale && *stale != (fence.StaleError{Resource: s.Key, Term: lease.Term, Highest: next.Term}) || !isStale && level <= sql.LevelReadCommitted || err == nil {
		s.Errorf("the late commit: %v", err)
	}
	s.isRolledBack(tx)
	s.notes(next.Term, 1)
}

// nextTermWaits: between the check and the commit, the next term waits, and nothing else.
func (c Commits) nextTermWaits(s Seat) {
	lease := s.Take(TTL)
	ctx, tx := s.note(lease.Term, sql.LevelDefault)
	must.Succeed(s, c.Check(ctx, s, tx))
	_, err := tx.ExecContext(ctx, c.Patient)
	must.Succeed(s, err)
	s.Renews(lease, "before a checked commit")
	otherCtx, other := s.note(lease.Term, sql.LevelDefault)
	must.Succeed(s, s.Store.Commit(otherCtx, other, s.Key))
	s.Release(lease)

	next := make(chan contract.Lease, 1)
	go func() { next <- s.Take(TTL) }()
	await.That(s, "the next term to wait", func() bool {
		time.Sleep(150 * time.Millisecond) // sooner, InnoDB repeats its last answer
		return Number(s, s.DB, c.Waits) > 0
	})
	if len(next) > 0 {
		s.Error("the next term has begun before the commit")
	}
	must.Succeed(s, tx.Commit())
	s.notes((<-next).Term, 2)
}

// pauseBeforeACheckedCommit keeps the next leader waiting for seconds, and the last one can't commit then.
func (c Commits) pauseBeforeACheckedCommit(s Seat) {
	lease := s.Take(TTL)
	ctx, tx := s.note(lease.Term, sql.LevelDefault)
	must.Succeed(s, c.Check(ctx, s, tx))
	s.Release(lease)
	next := s.Take(TTL)
	if err := tx.Commit(); err == nil {
		s.Error("it can commit in the next term")
	}
	s.notes(next.Term, 0)
}
