//go:build linux || darwin

package kubernetesstore

import (
	"context"
	"strings"
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/register"
)

// A Lease that the user created is part of the deployment, so forgetting the election leaves the
// Lease as it was. The same applies if the role cannot delete Leases.
func TestForgetKeepsLeaseCreatedByUser(t *testing.T) {
	for name, test := range map[string]struct {
		created, mayDelete, stays bool
	}{
		"created by the election":                       {false, true, false},
		"created by an election that may not delete it": {false, false, true},
		"created by the user":                           {true, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			api := newFakeAPI(t)
			if test.created {
				api.put(watch.Added, &coordination.Lease{ObjectMeta: meta.ObjectMeta{Name: "app", Labels: map[string]string{"team": "a"}}})
			}
			var leases Leases = api
			if !test.mayDelete {
				leases = struct{ Leases }{api}
			}
			store := New(leases)
			release(t, store, win(t, store, contract.Candidate{Key: "app", ID: "a", TTL: 50 * time.Millisecond}))
			if state, err := store.Administer(t.Context(), "app", contract.AdminRequest{Kind: contract.RequestForget}); err != nil || state.Verdict != contract.Granted {
				t.Fatalf("got %v, %v; want %v", state.Verdict, err, contract.Granted)
			}

			left, err := api.Get(t.Context(), "app", meta.GetOptions{})
			if apierrors.IsNotFound(err) == test.stays {
				t.Errorf("Get = %v, %v; want the Lease to exist: %v", left, err, test.stays)
			}
			if test.stays && (len(left.Annotations) > 0 || valueOf(left.Spec.HolderIdentity) != "" || test.created && left.Labels["team"] != "a") {
				t.Errorf("got Lease %v, want no annotations, no holder and the user's labels", left)
			}
			if names, err := store.Elections(t.Context()); err != nil || len(names) > 0 {
				t.Errorf("Elections = %q, %v; want none", names, err)
			}
		})
	}
}

// Other programs' Leases are not listed. Reading an unreadable election returns an error that names
// the problem.
func TestUnreadableElectionIsListed(t *testing.T) {
	api := newFakeAPI(t)
	unreadable := meta.ObjectMeta{Name: "app", Annotations: map[string]string{annotation: "a word"}}
	api.put(watch.Added, &coordination.Lease{ObjectMeta: unreadable})
	api.put(watch.Added, &coordination.Lease{ObjectMeta: meta.ObjectMeta{Name: "others"}})
	if names, err := New(api).Elections(t.Context()); err != nil || len(names) != 1 || names[0] != "app" {
		t.Errorf("Elections = %q, %v; want only app", names, err)
	}
}

// The history is bounded because every heartbeat writes all of it.
func TestLeaseKeepsTheLatestEvents(t *testing.T) {
	var kept value
	for term := range int64(100) {
		kept.appendHistory([]register.Event{{Term: term}})
	}
	if n := len(kept.History); n != maxEvents || kept.History[n-1].Term != 99 {
		t.Errorf("got %d events ending with %v, want %d ending with term 99", n, kept.History[n-1], maxEvents)
	}
}

func TestCleanupReadsPages(t *testing.T) {
	t.Parallel()
	onEachServer(t, func(t *testing.T, leases client.LeasesGetter) {
		storecases.RemovesExpiredRecords(t, newKubernetes(leases.Leases(namespace)), nil)
	})
	t.Run("continue tokens expire", func(t *testing.T) { storecases.RemovesExpiredRecords(t, newKubernetes(expiring{newFakeAPI(t)}), nil) })
}

// expiring rejects each continue token as the API server does after a compaction.
type expiring struct{ *fakeAPI }

func (e expiring) List(ctx context.Context, options meta.ListOptions) (*coordination.LeaseList, error) {
	token, isReplacement := strings.CutPrefix(options.Continue, "replaced ")
	if token != "" && !isReplacement {
		err := apierrors.NewResourceExpired("the provided continue parameter is too old")
		err.ErrStatus.Continue = "replaced " + token
		return nil, err
	}
	options.Continue = token
	return e.fakeAPI.List(ctx, options)
}
