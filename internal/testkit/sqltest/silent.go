package sqltest

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// SurvivesSilentPool makes all of the pool's connections drop their traffic, and lets calls without
// a deadline hang on them: first bids, then renewals. A call for another election must still get
// through. s.DB must connect through the proxy.
func SurvivesSilentPool(s Fixture, proxy *servertest.Proxy, connections int) {
	s.Helper()
	s.DB.SetMaxIdleConns(connections)
	leases := make([]contract.Lease, 2*connections+1)
	for i := range leases {
		one := s
		one.Key = fmt.Sprint(s.Key, "/", i)
		leases[i] = one.AfterQuarantine().Acquire(time.Hour)
	}
	bid := func(ctx context.Context, lease contract.Lease) error {
		lease.ID = "follower"
		_, err := s.Store.Acquire(ctx, contract.Bid{Candidate: lease.Candidate, Claim: "claim of " + lease.Key})
		return err
	}
	renew := func(ctx context.Context, lease contract.Lease) error {
		_, err := s.Store.Renew(ctx, lease)
		return err
	}
	for _, call := range []func(context.Context, contract.Lease) error{bid, renew} {
		Fill(s, s.DB, connections)
		proxy.SilenceOpen()
		hanging, cancel := context.WithCancel(s.Context())
		var calls sync.WaitGroup
		for _, lease := range leases[1:] {
			calls.Go(func() { _ = call(hanging, lease) })
			time.Sleep(60 * time.Millisecond) // so that heartbeats don't share a statement
		}
		await.Success(s, "a response for another election", func() error {
			ctx, cancel := context.WithTimeout(s.Context(), time.Second)
			defer cancel()
			done := make(chan error, 1)
			calls.Go(func() { done <- call(ctx, leases[0]) })
			select {
			case err := <-done:
				return err
			case <-ctx.Done(): // lib/pq ignores the cancellation
				return ctx.Err()
			}
		})
		cancel()
		proxy.Cut() // unblocks lib/pq's calls
		calls.Wait()
		proxy.Restore()
		s.DB.SetMaxIdleConns(0)
		s.DB.SetMaxIdleConns(connections)
	}
}

// Fill leaves n idle connections in the pool, as a busy moment does.
func Fill(t testing.TB, db *sql.DB, n int) {
	t.Helper()
	for range n {
		conn, err := db.Conn(t.Context())
		must.Succeed(t, err)
		defer func() { _ = conn.Close() }()
	}
}
