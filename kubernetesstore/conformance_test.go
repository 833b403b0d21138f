//go:build linux || darwin

package kubernetesstore

import (
	"context"
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

// onEachServer runs test against the in-memory API server and, if available, a real one.
func onEachServer(t *testing.T, test func(t *testing.T, leases client.LeasesGetter)) {
	t.Run("memory", func(t *testing.T) { test(t, newFakeAPI(t)) })
	t.Run("kube-apiserver", func(t *testing.T) {
		test(t, connect(t, servertest.StartKubernetes(t), servertest.Admin))
	})
}

func TestConformance(t *testing.T) {
	onEachServer(t, func(t *testing.T, leases client.LeasesGetter) {
		open := func(*testing.T) register.Register { return newKubernetes(leases.Leases(namespace)) }
		storetest.RunRegister(t, open)
		storetest.KeepsUnknownFields(t, open)
		storecases.DeliversRenewals(t, open(t))
		storecases.HoldsLargestRecord(t, open(t))
		store := func(*testing.T) contract.Store { return New(leases.Leases(namespace)) }
		storetest.Run(t, store)
		erase := func(t *testing.T, key string) {
			lease, err := leases.Leases(namespace).Get(t.Context(), LeaseName(key), meta.GetOptions{})
			must.Succeed(t, err)
			seen := meta.Preconditions{UID: &lease.UID, ResourceVersion: &lease.ResourceVersion}
			must.Succeed(t, leases.Leases(namespace).Delete(t.Context(), lease.Name, meta.DeleteOptions{Preconditions: &seen}))
		}
		storetest.SurvivesLoss(t, store, erase)
		storetest.SurvivesLoss(t, store, func(t *testing.T, key string) { // the Lease is deleted and its manifest is reapplied
			erase(t, key)
			empty := &coordination.Lease{ObjectMeta: meta.ObjectMeta{Name: LeaseName(key)}}
			_, err := leases.Leases(namespace).Create(t.Context(), empty, meta.CreateOptions{})
			must.Succeed(t, err)
		})
	})
}

// `kubectl patch` can remove renewTime. The leader must keep its term, because no other program has
// taken its Lease.
func TestF15RenewTimeIsRemoved(t *testing.T) {
	api, who := newVacantElection(t)
	leader := New(api)
	lease := win(t, leader, who)
	api.edit(t, who.Key, func(edited *coordination.Lease) { edited.Spec.RenewTime = nil })
	expectVerdict(t, New(api), contract.Candidate{Key: who.Key, ID: "b", TTL: who.TTL}, contract.Held)
	expectRenewal(t, leader, lease)
}

// Most programs' tests use client-go's fake clientset.
func TestElectionWithAFakeClientset(t *testing.T) {
	t.Parallel()
	config := leaderelection.NewConfig("scheduler")
	config.LockTTL, config.HeartbeatInterval, config.RetryInterval = time.Second, 300*time.Millisecond, 200*time.Millisecond
	leases := fake.NewClientset().CoordinationV1().Leases(namespace)
	election, err := leaderelection.New(New(leases), config, leaderelection.WithAddress("http://here:8080"))
	must.Succeed(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for range 2 {
		term, err := leaderelection.Acquire(ctx, election)
		must.Succeed(t, err)
		lease, err := leases.Get(ctx, "scheduler", meta.GetOptions{})
		if err != nil || lease.Annotations[addressAnnotation] != "http://here:8080" {
			t.Errorf("got annotations %v and error %v, want the leader's address", lease.Annotations, err)
		}
		must.Be(t, term.Release(), nil)
	}
	if lease, err := leases.Get(ctx, "scheduler", meta.GetOptions{}); err != nil || lease.Annotations[addressAnnotation] != "" {
		t.Errorf("after the release, got annotations %v and error %v, want no address", lease.Annotations, err)
	}
}

func TestStopsGrowing(t *testing.T) {
	onEachServer(t, func(t *testing.T, leases client.LeasesGetter) {
		storecases.StopsGrowing(t, newKubernetes(leases.Leases(namespace)), maxEvents)
	})
}

func TestTryLeadHasOneWinner(t *testing.T) {
	t.Parallel()
	onEachServer(t, func(t *testing.T, leases client.LeasesGetter) {
		storecases.TryLeadHasOneWinner(t, func() contract.Store { return New(leases.Leases(namespace)) })
		storecases.TryLeadSeesASkewedHolder(t, newKubernetes(leases.Leases(namespace)))
	})
}
