package kubernetesstore

import (
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/servertest"
)

// The role of deploy/kubernetes/lease.yaml is enough for its own election, and for no other.
func TestF18MissingPermissions(t *testing.T) {
	t.Parallel()
	server := servertest.StartKubernetes(t)
	bid := func(store *Store, election string) error {
		_, err := store.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: election, ID: "a", TTL: short}, Claim: "a"})
		return err
	}
	// A server that has just started refuses everybody, so it is asked again.
	refused := func(token, election, why string) {
		t.Helper()
		store := New(connect(t, server, token).Leases(namespace))
		var mistake *contract.ConfigurationError
		begun := time.Now()
		await.That(t, "an error about "+why, func() bool { return errors.As(bid(store, election), &mistake) })
		if took := time.Since(begun); !strings.Contains(mistake.Problem, why) || took < settling {
			t.Errorf("%s in %q: %v after %v, want an error about %q", token, election, mistake, took, why)
		}
	}
	refused(servertest.ServiceAccount, "scheduler", "lacks a permission")
	kubectl(t, server, "apply", "--filename", "../deploy/kubernetes/lease.yaml")
	allowed := New(connect(t, server, servertest.ServiceAccount).Leases(namespace))
	await.Success(t, "a bid with the role", func() error { return bid(allowed, "scheduler") })
	refused(servertest.ServiceAccount, "other", "lacks a permission")
	refused("stranger", "scheduler", "who this program is")
}
