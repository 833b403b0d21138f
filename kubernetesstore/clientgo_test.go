//go:build linux || darwin

package kubernetesstore

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	ours "example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// elector returns a client-go elector, configured as its documentation recommends.
func elector(t testing.TB, leases client.LeasesGetter, id string, releases bool, work func(context.Context)) *leaderelection.LeaderElector {
	t.Helper()
	e, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: meta.ObjectMeta{Name: "scheduler", Namespace: namespace}, Client: leases,
			LockConfig: resourcelock.ResourceLockConfig{Identity: id},
		},
		LeaseDuration: ttl, RenewDeadline: 2 * time.Second, RetryPeriod: 200 * time.Millisecond, ReleaseOnCancel: releases,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: work, OnStoppedLeading: func() {}},
	})
	must.Succeed(t, err)
	return e
}

// A program migrates from client-go to this library and back, one replica at a time. The leader is
// stopped, and the next leader can be of either kind. Two leaders never work concurrently.
func TestAlternatesWithClientGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := withDelay(newFakeAPI(t), func() time.Duration { return 10 * time.Millisecond })
		var leader atomic.Value
		var working sync.Mutex
		work := func(id string) func(context.Context) {
			return func(ctx context.Context) {
				if !working.TryLock() {
					t.Errorf("%s started its work while %v is still working", id, leader.Load())
					return
				}
				defer working.Unlock()
				leader.Store(id)
				<-ctx.Done()
			}
		}
		start := func(id string) (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() {
				defer close(done)
				if !strings.HasPrefix(id, "ours") {
					elector(t, api, id, !strings.Contains(id, "crashes"), work(id)).Run(ctx)
					return
				}
				config := ours.Config{RedisKeyName: "scheduler", InstanceID: id, LockTTL: ttl, HeartbeatInterval: ttl / 10, RetryInterval: ttl / 5}
				election, err := ours.New(New(api), &config)
				if err != nil {
					t.Error(err)
					return
				}
				_ = election.Lead(ctx, func(ctx context.Context) error { work(id)(ctx); return nil })
			}()
			return func() { cancel(); <-done }
		}

		stopLast := func() {}
		for i, kind := range []string{"client-go", "ours", "ours", "client-go", "client-go that crashes", "client-go that crashes", "ours", "ours"} {
			id := fmt.Sprint(kind, " ", i)
			stop := start(id)
			time.Sleep(ttl) // the new candidate starts as a follower
			stopLast()
			time.Sleep(3 * ttl)
			lease, err := api.Get(t.Context(), "scheduler", meta.GetOptions{})
			if err != nil || leader.Load() != id || *lease.Spec.HolderIdentity != id {
				t.Errorf("got leader %v, Lease %v and error %v; want %s as the leader and holder", leader.Load(), lease, err, id)
			}
			stopLast = stop
		}
		stopLast()
		time.Sleep(time.Minute) // lets pending requests finish
	})
}

// client-go compares renewal times in whole seconds. It must still notice the last of several
// renewals within one second.
func TestClientGoWaitsForTheLastRenewal(t *testing.T) {
	for renewals := range 10 {
		synctest.Test(t, func(t *testing.T) {
			leases, who := newVacantElection(t)
			store := New(leases)
			who.Key, who.TTL = "scheduler", ttl
			won := win(t, store, who)
			ctx, cancel := context.WithCancel(t.Context())
			elected, done := make(chan time.Time, 1), make(chan struct{})
			e := elector(t, leases, "client-go", true, func(context.Context) { elected <- time.Now() })
			go func() { defer close(done); e.Run(ctx) }()
			last := time.Now()
			for range renewals {
				time.Sleep(300 * time.Millisecond)
				last = time.Now()
				expectRenewal(t, store, won)
			}
			if after := (<-elected).Sub(last); after < ttl {
				t.Errorf("after %d renewals, client-go became the leader %v before our lease expired", renewals, ttl-after)
			}
			cancel()
			<-done
		})
	}
}

// A client-go leader that was frozen releases a Lease that is now ours. Our leader continues, and
// none of our candidates takes over.
func TestClientGoReleasesOurLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leases := newFakeAPI(t)
		store := New(leases)
		won := win(t, store, contract.Candidate{Key: "scheduler", ID: "ours", TTL: ttl})
		leases.edit(t, "scheduler", func(lease *coordination.Lease) {
			now := meta.Now()
			lease.Spec = resourcelock.LeaderElectionRecordToLeaseSpec(&resourcelock.LeaderElectionRecord{
				LeaderTransitions: int(*lease.Spec.LeaseTransitions), LeaseDurationSeconds: 1, RenewTime: now, AcquireTime: now,
			})
		})
		expectVerdict(t, New(leases), contract.Candidate{Key: "scheduler", ID: "newcomer", TTL: ttl}, contract.Held)
		expectRenewal(t, store, won)
		if holder := leases.leases["scheduler"].Spec.HolderIdentity; *holder != "ours" {
			t.Errorf("got Lease holder %s, want ours", *holder)
		}
	})
}

// A lagging watch delivers an older client-go Lease between our bid's read and its write. That
// restarts the timer for the current Lease, so no term may start yet.
func TestNoTermStartsWhileAnotherProgramHoldsTheLease(t *testing.T) {
	leases := newFakeAPI(t).Leases(namespace)
	k, holder, seconds := newKubernetes(leases), "client-go", int32(10)
	lease := &coordination.Lease{ObjectMeta: meta.ObjectMeta{Name: LeaseName("scheduler")}}
	lease.Spec = coordination.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, RenewTime: &meta.MicroTime{Time: time.Now()}}
	_, err := leases.Create(t.Context(), lease, meta.CreateOptions{})
	must.Succeed(t, err)
	load := func() register.Entry {
		t.Helper()
		entry, err := k.Load(t.Context(), "scheduler", register.Requester{})
		must.Succeed(t, err)
		return entry
	}
	load()
	seen := k.firstSeen["scheduler"]
	k.firstSeen["scheduler"] = observation{seen.signature, seen.at.Add(-time.Hour)}
	ended := load()
	if ended.Foreign != nil {
		t.Fatalf("got foreign lease %+v after an hour, want it expired", ended.Foreign)
	}
	k.foreign("scheduler", "an older one", lease.Spec)

	grant := register.Change{Record: register.Record{Term: 1, Claim: "c", Holder: "ours", Lease: ttl}, Version: ended.Version, Stamped: true, Leads: true}
	now, swapped, err := k.Swap(t.Context(), "scheduler", grant)
	if err != nil || swapped || now.Foreign == nil {
		t.Errorf("Swap = %+v, %v, %v, want it refused because of client-go's lease", now, swapped, err)
	}
}
