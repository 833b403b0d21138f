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

// Fixture is an election whose leases the test acquires and releases directly.
type Fixture struct {
	*testing.T
	DB    *sql.DB
	Key   string
	Store Store
}

// AfterQuarantine acquires and releases a short lease, which waits out the quarantine of a new
// server. It returns f.
func (f Fixture) AfterQuarantine() Fixture {
	f.Helper()
	f.Release(f.Acquire(100 * time.Millisecond))
	return f
}

// Bid requests the lease and returns the verdict, and the lease if it was granted.
func (f Fixture) Bid(id string, ttl time.Duration) (contract.Lease, contract.Verdict) {
	f.Helper()
	who, claim := contract.Candidate{Key: f.Key, ID: id, TTL: ttl, Retry: ttl}, rand.Text()
	var state contract.State
	await.Success(f, "a response to the bid", func() (err error) { // a busy machine loses connections
		state, err = f.Store.Acquire(f.Context(), contract.Bid{Candidate: who, Claim: claim})
		return err
	})
	return contract.Lease{Candidate: who, Claim: claim, Term: state.Term, Since: state.Now}, state.Verdict
}

// ExpectHeld checks that a bid is rejected because a leader exists.
func (f Fixture) ExpectHeld(when string) {
	f.Helper()
	if _, verdict := f.Bid("another", TTL); verdict != contract.Held {
		f.Errorf("bid %s: got %v, want held", when, verdict)
	}
}

// Acquire bids until it is granted a lease.
func (f Fixture) Acquire(ttl time.Duration) (lease contract.Lease) {
	f.Helper()
	await.That(f, "a lease", func() bool {
		var verdict contract.Verdict
		lease, verdict = f.Bid("somebody", ttl)
		return verdict == contract.Granted
	})
	return lease
}

// ExpectRenewal checks that the lease can be renewed.
func (f Fixture) ExpectRenewal(lease contract.Lease, when string) {
	f.Helper()
	if state, err := f.Store.Renew(f.Context(), lease); err != nil || state.Verdict != contract.Granted || state.Term != lease.Term {
		f.Errorf("%s: renewal of term %d: got %v in term %d, %v; want granted in the same term", when, lease.Term, state.Verdict, state.Term, err)
	}
}

// Release releases a lease.
func (f Fixture) Release(lease contract.Lease) {
	f.Helper()
	must.Succeed(f, f.Store.Release(f.Context(), lease, contract.End{}))
}

// Begin starts a transaction in the given term.
func (f Fixture) Begin(term int64, level sql.IsolationLevel) (context.Context, *sql.Tx) {
	f.Helper()
	ctx := leaderelection.ContextWithTerm(f.Context(), term)
	tx, err := f.DB.BeginTx(ctx, &sql.TxOptions{Isolation: level})
	must.Succeed(f, err)
	return ctx, tx
}

// Forget removes an election, including its job's last run, and returns how many of its rows
// remain. column is the column that holds the election's name.
func Forget(s Fixture, admin *sql.DB, column string) (rows int) {
	s.Helper()
	before := s.Acquire(100 * time.Millisecond)
	must.Succeed(s, s.Store.Release(s.Context(), before, contract.End{Done: &contract.Outcome{Per: time.Hour}}))
	if state, err := s.Store.Administer(s.Context(), s.Key, contract.AdminRequest{Kind: contract.RequestForget, JobToo: true}); err != nil || state.Verdict != contract.Granted {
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
