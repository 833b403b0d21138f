//go:build linux || darwin

package kubernetesstore

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordination "k8s.io/api/coordination/v1"

	ours "example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// Each operation must make as few requests as possible, because a renewal has to finish within one
// heartbeat even on a slow API server.
func TestRequests(t *testing.T) {
	api, who := newVacantElection(t)
	requests := ""
	spy := &hooked{api, func(request string, send func() (*coordination.Lease, error)) (*coordination.Lease, error) {
		requests += " " + request
		return send()
	}}
	a, b := New(spy), New(spy)
	notifications := b.Watch(t.Context(), "jobs", "b")
	awaitNotification := func(wanted contract.Notification) {
		t.Helper()
		await.That(t, "a notification", func() bool { return len(notifications) > 0 && <-notifications == wanted })
	}
	awaitNotification(contract.NotificationMissed)
	var lease contract.Lease
	renew := func() { expectRenewal(t, a, lease) }
	label := func() {
		api.edit(t, "jobs", func(found *coordination.Lease) {
			found.Labels, found.Annotations["note"] = map[string]string{"team": "a"}, "ours"
		})
	}
	for _, step := range []struct {
		what string
		do   func()
		want string
	}{
		{"a bid without a vacancy notification", func() { lease = win(t, a, who) }, " Get Update"},
		{"a renewal", renew, " Update"},
		{"a renewal after a user edited the Lease", func() { label(); renew() }, " Update Get Update"},
		{"the next renewal", renew, " Update"},
		{"a release", func() { release(t, a, lease) }, " Update"},
		{"a bid after a vacancy notification", func() { awaitNotification(contract.NotificationVacant); requests = ""; win(t, b, who) }, " Update"},
	} {
		requests = ""
		step.do()
		if requests != step.want {
			t.Errorf("%s: got requests%s, want%s", step.what, requests, step.want)
		}
	}
	if found := api.leases["jobs"]; found.Labels["team"] != "a" || found.Annotations["note"] != "ours" {
		t.Errorf("got Lease %v, want the user's label and annotation preserved", found)
	}
}

// After a backup is restored, the same resourceVersion can identify different contents of the
// Lease.
func TestF12ResourceVersionRecurs(t *testing.T) {
	for _, test := range []struct {
		who         string
		bid         bool
		wantVerdict contract.Verdict
	}{
		{"a leader that was frozen", false, contract.Lost},
		{"a follower that has seen a vacancy", true, contract.Held},
	} {
		t.Run(test.who, func(t *testing.T) {
			api, newcomer := newVacantElection(t)
			backup, old := api.leases["jobs"], New(api)
			lease := win(t, old, contract.Candidate{Key: "jobs", ID: "old", TTL: 100 * time.Millisecond})
			if test.bid {
				release(t, old, lease)
			}
			seen := api.leases["jobs"].ResourceVersion
			time.Sleep(lease.TTL)

			api.leases["jobs"] = backup
			api.version-- // makes the next write reuse the resourceVersion that old has seen
			led := win(t, New(api), newcomer)

			if now := api.leases["jobs"].ResourceVersion; now != seen {
				t.Fatalf("got resourceVersion %s, want %s again", now, seen)
			}
			var state contract.State
			var err error
			if test.bid {
				state, err = old.Acquire(t.Context(), contract.Bid{Candidate: lease.Candidate, Claim: "another"})
			} else {
				state, err = old.Renew(t.Context(), lease)
			}
			if err != nil || state.Verdict != test.wantVerdict || state.Term != led.Term {
				t.Errorf("got %v in term %d, error %v; want %v in term %d", state.Verdict, state.Term, err, test.wantVerdict, led.Term)
			}
		})
	}
}

// On a slow API server, a renewal can still be in flight when the next one is sent.
func TestConcurrentRenewals(t *testing.T) {
	api, who := newVacantElection(t)
	late := &hooked{api, sendNow}
	store := New(late)
	lease := win(t, store, who)
	for range 10 {
		var sent atomic.Int32
		var both, renewals sync.WaitGroup
		both.Add(2)
		late.hook = func(request string, send func() (*coordination.Lease, error)) (*coordination.Lease, error) {
			if request == "Update" && sent.Add(1) <= 2 {
				both.Done()
				both.Wait()
			}
			return send()
		}
		for range 2 {
			renewals.Go(func() { expectRenewal(t, store, lease) })
		}
		renewals.Wait()
	}
	expectRenewal(t, store, lease)
}

// client-go resends an Update that the API server executed but did not confirm. (If there were
// other writes in between, package register recognizes the stamp.)
func TestF07RenewalIsSentAgain(t *testing.T) {
	api, candidate := newVacantElection(t)
	twice := &hooked{api, sendNow}
	store := New(twice)
	lease := win(t, store, candidate)
	twice.hook = func(_ string, send func() (*coordination.Lease, error)) (*coordination.Lease, error) {
		twice.hook = sendNow
		_, err := send()
		must.Be(t, err, nil)
		return send()
	}
	expectRenewal(t, store, lease)
	expectRenewal(t, store, lease)
}

func TestLeaderKeepsItsTermWhileTheAPIServerIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		api := withDelay(newFakeAPI(t), func() time.Duration { return time.Duration(delay.Load()) })
		election, err := ours.New(New(api), ours.NewConfig("jobs"))
		must.Succeed(t, err)
		ctx, stop := context.WithCancel(t.Context())
		err = election.Lead(ctx, func(ctx context.Context) error {
			delay.Store(int64(2 * time.Second))
			select {
			case <-ctx.Done():
				t.Errorf("the term ended with %v, want it to continue", context.Cause(ctx))
			case <-time.After(10 * time.Minute):
			}
			stop()
			return nil
		})
		must.Be(t, err, nil)
		time.Sleep(time.Minute) // lets pending requests finish
	})
}
