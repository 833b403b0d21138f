package redisstore_test

import (
	"context"
	"strings"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
)

// expectUnknown expects an error that is not a configuration error.
func expectUnknown(t testing.TB, what string, err error, code string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), code) || asConfigurationError(err) != nil {
		t.Errorf("%s: got error %v, want a transient error containing %s", what, err, code)
	}
}

// Redis rejects writes temporarily.
func TestF17TransientRejections(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.do("CONFIG", "SET", "busy-reply-threshold", "1")
		leader := t.withoutQuarantine().candidate("leader", long).win()
		for code, fault := range map[string]struct{ begin, end func() }{
			"READONLY": {
				func() { t.do("REPLICAOF", "127.0.0.1", "1") },
				func() { t.do("REPLICAOF", "NO", "ONE") },
			},
			"NOREPLICAS": {
				func() { t.do("CONFIG", "SET", "min-replicas-to-write", "1") },
				func() { t.do("CONFIG", "SET", "min-replicas-to-write", "0") },
			},
			"BUSY": {
				func() {
					busy := t.server.Client(t)
					go busy.Eval(context.WithoutCancel(t.Context()), "while true do end", nil)
					await.That(t, "a busy server", func() bool { return t.admin.Ping(t.Context()).Err() != nil })
				},
				func() {
					await.That(t, "the end of the script", func() bool {
						_ = t.admin.ScriptKill(t.Context()).Err()
						return t.admin.Ping(t.Context()).Err() == nil
					})
				},
			},
		} {
			fault.begin()
			_, err := leader.tryRenew()
			expectUnknown(t, "Renew", err, code)
			expectUnknown(t, "Release", leader.tryRelease(), code)
			fault.end()
			leader.renew("after " + code)
		}
	})
}

func TestF17ClusterWithoutSlots(t *testing.T) {
	onRedis(t, func(t *fixture) {
		c := t.candidate("candidate", short)
		_, err := c.try(c.bidFunc(newClaim()))
		expectUnknown(t, "Acquire", err, "CLUSTERDOWN")
	}, redistest.WithConfig("cluster-enabled", "yes"))
}

// A replica's data can be stale.
func TestF37ReplicaRejectsReads(t *testing.T) {
	onRedis(t, func(t *fixture) {
		leader := t.withoutQuarantine().candidate("leader", long).win()
		t.do("REPLICAOF", "127.0.0.1", "1")
		_, err := leader.readOnce()
		expectUnknown(t, "Read at a replica", err, "READONLY")
	})
}

func TestF19ScriptsAreLoadedAgain(t *testing.T) {
	onRedis(t, func(t *fixture) {
		leader := t.withoutQuarantine().candidate("leader", long).win()
		for _, call := range []func(){
			func() { leader.renew("after SCRIPT FLUSH") },
			func() { leader.read() },
			func() { t.candidate("rival", long).expectRefused("after SCRIPT FLUSH") },
			func() { leader.release() },
		} {
			t.do("SCRIPT", "FLUSH")
			call()
		}
	})
}

// Redis is out of memory. The leader keeps leading, even if other data is lost, and admin requests
// still work. The leader then releases its lease or dies, and a successor is elected.
func TestF16ElectionAtMaxmemory(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.withoutQuarantine()
		t.do("CONFIG", "SET", "maxmemory-policy", "noeviction")
		t.do("CONFIG", "SET", "maxmemory", "1")
		if err := t.admin.Set(t.Context(), "more", "data", 0).Err(); err == nil {
			t.Fatal("SET succeeded, want the server to be out of memory")
		}

		dead := t.candidate("leader", short).win()
		leader := t.candidate("next", short).win()
		leader.expectSuccessorOf(dead)
		leader.release()

		for _, lost := range []string{
			"none", "jobs", "{jobs}:record", "{jobs}:copy", "jobs {jobs}:record", "{jobs}:history {jobs}:candidates", "{jobs}:record {jobs}:copy",
		} {
			leader = t.candidate("leader", long).win()
			for _, kind := range []contract.RequestKind{contract.RequestStepDown, contract.RequestPause, contract.RequestResume} {
				t.adminRequest(contract.AdminRequest{Kind: kind})
			}
			t.admin.Del(t.Context(), strings.Fields(lost)...)
			leader.renew("without " + lost)
			leader.expectHeld("without " + lost)
			if lost == "{jobs}:record {jobs}:copy" {
				break // released by expiry, like another program's lock
			}
			t.admin.Del(t.Context(), strings.Fields(lost)...)
			leader.release()
			if a := leader.read(); a.Verdict != contract.Vacant {
				t.Errorf("without %s: got %v after a release, want vacant", lost, a.Verdict)
			}
		}
	})
}
