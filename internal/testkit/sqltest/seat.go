// Package sqltest contains the test code that the PostgreSQL and MySQL stores share. It imports no
// driver.
package sqltest

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// TTL is the duration of leases that the tests release or let expire.
const TTL = 2 * time.Second

// Store is a store backed by a [sql.DB].
type Store interface {
	contract.Store
	Commit(ctx context.Context, tx *sql.Tx, election string) error
	Elections(ctx context.Context) ([]string, error)
}

// Seat is an election whose leases the test acquires and releases directly.
type Seat struct {
	*testing.T
	DB    *sql.DB
	Key   string
	Store Store
}

// AfterQuarantine returns the seat after its first lease, when a new server's quarantine is over.
func (s Seat) AfterQuarantine() Seat {
	s.Helper()
	s.Release(s.Acquire(100 * time.Millisecond))
	return s
}

// Bid requests the lease and returns the verdict, and the lease if it was granted.
func (s Seat) Bid(id string, ttl time.Duration) (contract.Lease, contract.Verdict) {
	s.Helper()
	who, claim := contract.Candidate{Key: s.Key, ID: id, TTL: ttl, Retry: ttl}, rand.Text()
	var state contract.State
	await.Success(s, "a response to the bid", func() (err error) { // a busy machine loses connections
		state, err = s.Store.Acquire(s.Context(), contract.Bid{Candidate: who, Claim: claim})
		return err
	})
	return contract.Lease{Candidate: who, Claim: claim, Term: state.Term, Since: state.Now}, state.Verdict
}

// ExpectHeld checks that a bid is rejected because a leader exists.
func (s Seat) ExpectHeld(when string) {
	s.Helper()
	if _, verdict := s.Bid("another", TTL); verdict != contract.Held {
		s.Errorf("bid %s: got %v, want held", when, verdict)
	}
}

// Acquire bids until it is granted a lease.
func (s Seat) Acquire(ttl time.Duration) (lease contract.Lease) {
	s.Helper()
	await.That(s, "a lease", func() bool {
		var verdict contract.Verdict
		lease, verdict = s.Bid("somebody", ttl)
		return verdict == contract.Granted
	})
	return lease
}

// ExpectRenewal checks that the lease can be renewed.
func (s Seat) ExpectRenewal(lease contract.Lease, when string) {
	s.Helper()
	if state, err := s.Store.Renew(s.Context(), lease); err != nil || state.Verdict != contract.Granted || state.Term != lease.Term {
		s.Errorf("%s: renewal of term %d: got %v in term %d, %v; want granted in the same term", when, lease.Term, state.Verdict, state.Term, err)
	}
}

// Release releases a lease.
func (s Seat) Release(lease contract.Lease) {
	s.Helper()
	must.Succeed(s, s.Store.Release(s.Context(), lease, contract.End{}))
}

// Begin starts a transaction in the given term.
func (s Seat) Begin(term int64, level sql.IsolationLevel) (context.Context, *sql.Tx) {
	s.Helper()
	ctx := leaderelection.ContextWithTerm(s.Context(), term)
	tx, err := s.DB.BeginTx(ctx, &sql.TxOptions{Isolation: level})
	must.Succeed(s, err)
	return ctx, tx
}

// Forget removes an election, including its job's last run, and returns how many of its rows
// remain. column is the column that holds the election's name.
func Forget(s Seat, admin *sql.DB, column string) (rows int) {
	s.Helper()
	before := s.Acquire(100 * time.Millisecond)
	must.Succeed(s, s.Store.Release(s.Context(), before, contract.End{Done: &contract.Outcome{Per: time.Hour}}))
	if state, err := s.Store.Steer(s.Context(), s.Key, contract.Order{Kind: contract.OrderForget, JobToo: true}); err != nil || state.Verdict != contract.Granted {
		s.Fatalf("forgetting the election: got %v, %v, want granted", state.Verdict, err)
	}
	for _, table := range []string{"elections", "terms", "events", "candidates"} {
		rows += QueryInt(s, admin, fmt.Sprintf("SELECT COUNT(*) FROM leader_%s WHERE %s = '%s'", table, column, s.Key))
	}
	if names, err := s.Store.Elections(s.Context()); err != nil || slices.Contains(names, s.Key) {
		s.Errorf("Elections() = %q, %v; want a list without the forgotten election", names, err)
	}
	if after := s.Acquire(100 * time.Millisecond); after.Term <= before.Term {
		s.Errorf("got term %d after term %d, want a higher term", after.Term, before.Term)
	}
	return rows
}

// Open opens a database with the named driver.
func Open(t testing.TB, driver, address string) *sql.DB {
	t.Helper()
	db, err := sql.Open(driver, address)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(20)
	db.SetMaxIdleConns(20)
	return db
}

// Execute runs the statements and stops the test at the first error.
func Execute(t testing.TB, db *sql.DB, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		if _, err := db.ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("executing %s: %v", statement, err)
		}
	}
}

// QueryInt runs a query that returns a single integer.
func QueryInt(t testing.TB, db *sql.DB, query string) (n int) {
	t.Helper()
	if err := db.QueryRowContext(t.Context(), query).Scan(&n); err != nil {
		t.Fatalf("querying %s: %v", query, err)
	}
	return n
}
