package sqltest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"slices"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// QuarantinesAfterLoss checks that after the server loses an election's recent data, the leader can continue
// its term and a new candidate must wait. Package register determines the length of the wait.
//
// lose causes the data loss and returns the fixture to use afterward.
func QuarantinesAfterLoss(first Fixture, lose func() Fixture) {
	first.Helper()
	leader := first.Acquire(TTL)
	s := lose()
	commit := func() error {
		ctx, tx := s.Begin(leader.Term, sql.LevelDefault)
		return s.Store.Commit(ctx, tx, s.Key)
	}
	if _, verdict := s.Bid("newcomer", TTL); verdict != contract.Quarantined {
		s.Fatalf("the newcomer's bid: got %v, want quarantined", verdict)
	}
	if commit() == nil {
		s.Error("Commit succeeded although the database could not verify the term, want an error")
	}
	leader.TTL = time.Minute // a busy machine may be slow to send the next bid
	s.ExpectRenewal(leader, "after the loss")
	if err := commit(); err != nil {
		s.Errorf("Commit after the leader's renewal = %v, want nil", err)
	}
	s.ExpectHeld("after the leader's renewal")
}

// Name is a [driver.Connector] that simulates a DNS name whose target can change.
type Name struct {
	Of     driver.Driver
	Target string // the current target, in the driver's address format
}

// Driver implements [driver.Connector].
func (n *Name) Driver() driver.Driver { return n.Of }

// Connect implements [driver.Connector].
func (n *Name) Connect(context.Context) (driver.Conn, error) { return n.Of.Open(n.Target) }

// LeavesReplicas checks that the pool keeps no connections to a replica after the server's name has
// temporarily resolved to it. The function leads points the name to the replica or back to the
// primary.
func LeavesReplicas(s Fixture, leads func(toReplica bool)) {
	s.Helper()
	lease := s.Acquire(time.Hour)
	for what, call := range map[string]func() error{
		"Read":  func() error { _, err := s.Store.Read(s.Context(), lease.Candidate); return err },
		"Renew": func() error { _, err := s.Store.Renew(s.Context(), lease); return err },
	} {
		// Wait until the pool is idle. After a slow call, the store may still be using a connection
		// to find out why the call was slow.
		for s.DB.Stats().InUse > 0 {
			time.Sleep(time.Millisecond)
		}
		leads(true)
		Connections(s, "SELECT 1")
		if call() == nil {
			s.Errorf("%s succeeded on a replica, want an error", what)
		}
		leads(false)
		err := call()
		// Connections has left three pooled connections to the replica, so allow one more attempt
		// for each of the other two. With pgx's own pool, the store cannot see the idle
		// connections, so a failed call closes only one connection.
		for range 2 {
			if err != nil {
				err = call()
			}
		}
		if err != nil {
			s.Errorf("%s kept using a pooled connection to the replica: %v", what, err)
		}
	}
}

// Connections runs query on three pooled connections and returns the sorted results.
func Connections(s Fixture, query string) []int {
	s.Helper()
	results := make([]int, 3)
	for i := range results {
		conn, err := s.DB.Conn(s.Context())
		must.Succeed(s, err)
		defer func() { _ = conn.Close() }()
		must.Succeed(s, conn.QueryRowContext(s.Context(), query).Scan(&results[i]))
	}
	slices.Sort(results)
	return results
}
