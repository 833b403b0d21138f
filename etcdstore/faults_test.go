//go:build linux || darwin

package etcdstore

import (
	"math/rand/v2"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/scenario"
	"example.com/leaderelection/internal/testkit/servertest"
)

// These tests run real processes against real etcd members. Each test ends by checking that there
// were never two leaders.

// LockTTL values. A leader that must keep its term through a fault needs a long one.
const (
	short = 3 * time.Second
	long  = 10 * time.Second
)

const election = "jobs"

func runScenario(t *testing.T, members int, ttl time.Duration, test func(*scenario.Scenario, *servertest.Etcd)) {
	t.Helper()
	t.Parallel()
	scenario.Play(t, func(t scenario.Attempt) {
		server := servertest.StartEtcd(t, members)
		leadOnce(t, New(connect(t, server.Endpoints())), election) // avoids the first leader's wait of a whole lease
		test(scenario.Start(t, scenario.Settings(election, ttl), server.Endpoints()...), server)
	})
}

func TestF04BlackHole(t *testing.T) {
	runScenario(t, 1, short, func(s *scenario.Scenario, _ *servertest.Etcd) { s.LeaderInABlackHole() })
}

func TestF17EtcdRestarts(t *testing.T) {
	runScenario(t, 1, long, func(s *scenario.Scenario, server *servertest.Etcd) { s.ShortOutage(server.Kill, server.Start) })
}

// The election continues while a majority of the members is up, even without the raft leader. The
// test freezes the raft leader, which is worse than a crash.
func TestF14OneOfThreeMembersIsLost(t *testing.T) {
	runScenario(t, 3, long, func(s *scenario.Scenario, server *servertest.Etcd) {
		client := connect(s.T, server.Endpoints())
		s.ShortOutage(func() {
			await.That(s.T, "a raft leader", func() bool {
				for _, m := range server.Members {
					status, err := client.Status(s.T.Context(), m.Addr())
					must.Succeed(s.T, err)
					if status.Leader == status.Header.MemberId {
						m.Pause()
						return true
					}
				}
				return false
			})
		}, func() {})
	})
}

// A single member cannot confirm anything, so there are never two leaders.
func TestF14OneOfThreeMembersIsLeft(t *testing.T) {
	runScenario(t, 3, short, func(s *scenario.Scenario, server *servertest.Etcd) {
		s.LongOutage(func() { server.Members[0].Pause(); server.Members[2].Pause() }, func() { server.Members[0].Resume(); server.Members[2].Resume() })
	})
}

// The backup shows no leader, and a new candidate has no other information.
func TestF12BackupIsRestored(t *testing.T) {
	t.Parallel()
	scenario.Play(t, func(t scenario.Attempt) {
		server := servertest.StartEtcd(t, 1)
		leadOnce(t, New(connect(t, server.Endpoints())), election)
		backup := server.Backup()
		s := scenario.Start(t, scenario.Settings(election, long), server.Endpoints()...)
		s.LostRecord(func() { server.Restore(backup) })
	})
}

func TestF15RecordIsDeleted(t *testing.T) {
	runScenario(t, 1, long, func(s *scenario.Scenario, server *servertest.Etcd) {
		s.LostRecord(func() { deleteRecord(s.T, server) })
	})
}

func TestF40RecordIsDeletedAndTheLeaderDies(t *testing.T) {
	runScenario(t, 1, short, func(s *scenario.Scenario, server *servertest.Etcd) {
		s.LostRecordOfADeadLeader(func() { deleteRecord(s.T, server) })
	})
}

// A partitioned member rejects requests, and the client then tries another member. The test uses a
// member of another cluster whose peers hang, which looks the same to a client.
func TestF14OneMemberIsCutOff(t *testing.T) {
	t.Parallel()
	others := servertest.StartEtcd(t, 3)
	others.Members[1].Pause()
	others.Members[2].Pause()
	partitioned := others.Members[0].Addr()
	observer := connect(t, []string{partitioned})
	await.That(t, "a member without a leader", func() bool {
		status, err := observer.Status(t.Context(), partitioned)
		return err == nil && status.Leader == 0
	})
	healthy := servertest.StartEtcd(t, 1).Endpoints()
	client := connect(t, healthy)
	_, err := client.Get(t.Context(), election)
	must.Succeed(t, err)
	client.SetEndpoints(append(healthy, partitioned)...)
	store := New(client)
	who := contract.Candidate{Key: election, ID: "a", TTL: long}
	for range 20 {
		_, err := store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: "a"})
		must.Succeed(t, err)
		_, err = store.Inspect(t.Context(), election, 1)
		must.Succeed(t, err)
		time.Sleep(10 * time.Millisecond) // gives the client time to connect to both members
	}
}

func TestNemesis(t *testing.T) {
	runScenario(t, 3, short, func(s *scenario.Scenario, server *servertest.Etcd) {
		randomMember := func(rng *rand.Rand) *servertest.Member { return server.Members[rng.IntN(len(server.Members))] }
		s.Nemesis(scenario.Faults{
			"none":            func(*rand.Rand) func() { return func() {} },
			"a member killed": func(rng *rand.Rand) func() { m := randomMember(rng); m.Kill(); return m.Start },
			"a member paused": func(rng *rand.Rand) func() { m := randomMember(rng); m.Pause(); return m.Resume },
			"all killed":      func(*rand.Rand) func() { server.Kill(); return server.Start },
			"record deleted":  func(*rand.Rand) func() { deleteRecord(s.T, server); return func() {} },
			"backup restored": func(*rand.Rand) func() { backup := server.Backup(); return func() { server.Restore(backup) } },
		})
	})
}

func deleteRecord(t testing.TB, server *servertest.Etcd) {
	t.Helper()
	client := connect(t, server.Endpoints())
	failed := false // a failed Delete may still have taken effect, and the client does not retry writes
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		reply, err := client.Delete(t.Context(), recordKey(election))
		if err == nil && (reply.Deleted == 1 || failed) {
			return
		}
		if err == nil || time.Now().After(deadline) {
			t.Fatalf("got %v, %v; want the record to be deleted", reply, err)
		}
		failed = true
	}
}

// leadOnce leaves behind the record of an election that no longer has a leader.
func leadOnce(t testing.TB, store *Store, key string) {
	t.Helper()
	who := contract.Candidate{Key: key, ID: "first", TTL: 100 * time.Millisecond}
	lease := contract.Lease{Candidate: who, Claim: "first"}
	await.That(t, "a grant", func() bool {
		state, err := store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: lease.Claim})
		must.Succeed(t, err)
		lease.Term = state.Term
		return state.Verdict == contract.Granted
	})
	must.Succeed(t, store.Release(t.Context(), lease, contract.End{}))
}
