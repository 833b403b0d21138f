//go:build linux || darwin

package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
)

// withOldElection runs work while it leads the election of the old instances. Copy it as
// docs/guides/moving.md describes, and replace /scheduler with your election's prefix.
func withOldElection(ctx context.Context, client *clientv3.Client, work func(context.Context) error) error {
	const ttl = 15 // seconds; 1.5 times LockTTL
	attempt, cancel := context.WithTimeout(ctx, 30*time.Second)
	lease, err := client.Grant(attempt, ttl)
	cancel()
	if err != nil {
		return fmt.Errorf("the old election: %w", err)
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithTTL(ttl))
	if err != nil {
		return err
	}
	defer session.Close()
	if err := concurrency.NewElection(session, "/scheduler").Campaign(ctx, "new"); err != nil {
		return fmt.Errorf("the old election: %w", err)
	}
	ctx, lost := context.WithCancel(ctx)
	defer lost()
	go func() { // cancel the work if the session, and so the old election, is lost
		defer lost()
		select {
		case <-session.Done():
		case <-ctx.Done():
		}
	}()
	return work(ctx)
}

func TestMovingFromEtcdsElections(t *testing.T) {
	t.Parallel()
	client := connect(t, []string{servertest.StartEtcd(t, 1).Members[0].Addr()})
	lock := func(ctx context.Context, work func(context.Context) error) error {
		return withOldElection(ctx, client, work)
	}
	storecases.MovesFromLock(t, New(client), lock)
	storecases.StopsWhenLockIsLost(t, lock, func() {
		old, err := client.Get(t.Context(), "/scheduler", clientv3.WithPrefix())
		if err != nil || len(old.Kvs) != 1 {
			t.Fatalf("got %v, %v; want exactly one key", old, err)
		}
		if _, err := client.Revoke(t.Context(), clientv3.LeaseID(old.Kvs[0].Lease)); err != nil {
			t.Error(err)
		}
	})
}

func TestOldElectionReturnsIfEtcdIsSilent(t *testing.T) {
	t.Parallel()
	client := connect(t, []string{docexample.SilentAddress(t)})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	returned := make(chan error, 1)
	go func() { returned <- withOldElection(ctx, client, nil) }()
	select {
	case err := <-returned:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the context's error", err)
		}
	case <-time.After(20 * time.Second):
		t.Error("withOldElection is still waiting for etcd, want it to return when its context is canceled")
	}
}
