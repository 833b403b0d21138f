//go:build linux || darwin

package kubernetesstore

import (
	"math/rand/v2"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/scenario"
	"example.com/leaderelection/internal/testkit/servertest"
)

// These tests run real processes against a real API server, with only the permissions that
// deploy/kubernetes/lease.yaml grants. Each test ends by checking that there were never two
// leaders.

// LockTTL values. A leader that must keep its term through a fault needs a long one.
const (
	short = 3 * time.Second
	long  = 20 * time.Second
)

const election = "scheduler" // whose Lease is in deploy/kubernetes/lease.yaml

func start(t scenario.Attempt) *servertest.Kubernetes {
	t.Helper()
	server := servertest.StartKubernetes(t)
	kubectl(t, server, "apply", "--filename", "../deploy/kubernetes/lease.yaml")
	return server
}

func runScenario(t *testing.T, ttl time.Duration, test func(*scenario.Scenario, *servertest.Kubernetes)) {
	t.Helper()
	t.Parallel()
	scenario.Play(t, func(t scenario.Attempt) {
		server := start(t)
		test(scenario.Start(t, scenario.Settings(election, ttl), server.Addr()), server)
	})
}

func TestF04BlackHole(t *testing.T) {
	runScenario(t, short, func(s *scenario.Scenario, _ *servertest.Kubernetes) { s.LeaderInABlackHole() })
}

func TestF17APIServerRestarts(t *testing.T) {
	runScenario(t, long, func(s *scenario.Scenario, server *servertest.Kubernetes) { s.ShortOutage(server.Kill, server.Start) })
}

func TestF17APIServerHangsForLongerThanALease(t *testing.T) {
	runScenario(t, short, func(s *scenario.Scenario, server *servertest.Kubernetes) { s.LongOutage(server.Pause, server.Resume) })
}

func TestF15LeaseIsDeleted(t *testing.T) {
	runScenario(t, long, func(s *scenario.Scenario, server *servertest.Kubernetes) {
		s.LostRecord(func() { deleteLease(s.T, server) })
	})
}

func TestF40LeaseIsDeletedAndTheLeaderDies(t *testing.T) {
	runScenario(t, short, func(s *scenario.Scenario, server *servertest.Kubernetes) {
		s.LostRecordOfADeadLeader(func() { deleteLease(s.T, server) })
	})
}

// The backup shows no leader. A former follower knows otherwise, but a new candidate does not.
func TestF12BackupIsRestored(t *testing.T) {
	t.Parallel()
	scenario.Play(t, func(t scenario.Attempt) {
		server := start(t)
		store := New(connect(t, server, servertest.Admin).Leases(namespace))
		release(t, store, win(t, store, contract.Candidate{Key: election, ID: "first", TTL: 100 * time.Millisecond}))
		backup := server.Etcd.Backup()
		s := scenario.Start(t, scenario.Settings(election, long), server.Addr())
		s.ShortOutage(func() { server.Kill(); server.Etcd.Restore(backup) }, server.Start)
	})
}

func TestNemesis(t *testing.T) {
	runScenario(t, short, func(s *scenario.Scenario, server *servertest.Kubernetes) {
		s.Nemesis(scenario.Faults{
			"none":          func(*rand.Rand) func() { return func() {} },
			"killed":        func(*rand.Rand) func() { server.Kill(); return server.Start },
			"paused":        func(*rand.Rand) func() { server.Pause(); return server.Resume },
			"etcd paused":   func(*rand.Rand) func() { etcd := server.Etcd.Members[0]; etcd.Pause(); return etcd.Resume },
			"Lease deleted": func(*rand.Rand) func() { deleteLease(s.T, server); return func() {} },
		})
	})
}

// deleteLease replaces the Lease with an empty one, because candidates cannot create Leases.
func deleteLease(t testing.TB, server *servertest.Kubernetes) {
	t.Helper()
	kubectl(t, server, "replace", "--force", "--filename", "../deploy/kubernetes/lease.yaml")
}
