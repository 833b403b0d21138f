package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	eventually "example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/redisstore"
)

// gathered is what one check says of a server.
func gathered(t *testing.T, server *redistest.Server, check func(context.Context, *target, *Result)) Result {
	t.Helper()
	return judged(t, server.Client(t), check, func(e *target) { e.gather(t.Context()) })
}

func TestPersistence(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	admin := server.Client(t)
	expect(t, gathered(t, server, persistence), OK, "none", "one TTL (10s)")
	admin.ConfigSet(t.Context(), "save", "3600 1")
	expect(t, gathered(t, server, persistence), OK, "snapshots (save 3600 1)")
	expect(t, gathered(t, redistest.Start(t, redistest.WithAOF()), persistence), OK, "AOF")
	expect(t, judged(t, admin, persistence, func(e *target) { e.info = map[string]string{"rdb_last_bgsave_status": "err"} }), Warn, "disk has failed")
}

func TestReplication(t *testing.T) {
	t.Parallel()
	primary, replica := redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0")), redistest.Start(t)
	expect(t, gathered(t, primary, replication), OK, "no replica")
	set := func(name, value string) {
		t.Helper()
		must.Succeed(t, primary.Client(t).ConfigSet(t.Context(), name, value).Err())
	}
	set("min-replicas-to-write", "1")
	expect(t, gathered(t, primary, replication), Fail, "NOREPLICAS")
	set("min-replicas-to-write", "0")

	replica.Follow(primary)
	admin := primary.Client(t)
	eventually.That(t, "the replica", func() bool {
		return strings.Contains(admin.Info(t.Context(), "replication").Val(), "state=online")
	})
	found := examine(t, primary.Client(t))
	found.is("replication", Warn, "1 replica", "WithReplicaAcks", "min-replicas-to-write 1")
	found.allAreOK("replication")
	set("min-replicas-to-write", "1")
	expect(t, gathered(t, primary, replication), Warn, "up to 12 s", "min-replicas-max-lag 1")
	set("min-replicas-max-lag", "1")
	eventually.That(t, "a replica that is not too busy to be heard of", func() bool {
		r := gathered(t, primary, replication)
		return r.Status == OK && strings.Contains(r.Found, "within 3 s")
	})

	found = examine(t, replica.Client(t))
	found.is("topology", Fail, "a replica (of "+primary.Addr()+")", "connect to the primary")
	found.is("permissions", Fail, "READONLY")
	found.is("election", Warn, "not known")
	found.is("replication", OK, "see the check of topology")
}

func TestKeysOfSomebodyElse(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	admin := server.Client(t)
	for _, test := range []struct {
		command, key string
		status       Status
		says         string
	}{
		{"RPUSH", lock, Fail, `"jobs:lock" does not hold an InstanceID`},
		{"RPUSH", "{jobs:lock}:record", Fail, "does not hold the record of an election"},
		{"SET", "{jobs:lock}:record", Fail, "does not hold the record of an election"},
		{"SET", "{jobs:lock}:candidates", Warn, `candidates" holds something else`},
		{"SET", info, Warn, "something else than a LeaderInfo"},
	} {
		must.Succeed(t, admin.Do(t.Context(), test.command, test.key, "x").Err())
		before := admin.Dump(t.Context(), test.key).Val()
		expect(t, gathered(t, server, keys), test.status, test.says)
		if test.status == Fail { // nobody leads, for it
			expect(t, gathered(t, server, election), Warn, fmt.Sprintf("not known: key %q", test.key))
		}
		if after := admin.Dump(t.Context(), test.key).Val(); after != before {
			t.Errorf("%s was changed", test.key)
		}
		admin.Del(t.Context(), test.key)
	}
}

func TestForeignLocks(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	admin := server.Client(t)
	admin.Set(t.Context(), lock, "older", time.Minute)
	expect(t, gathered(t, server, keys), Warn, `held by "older"`, "honoured for")
	expect(t, gathered(t, server, election), OK, `"older"`)
	expect(t, gathered(t, server, permissions), OK)
	admin.Set(t.Context(), lock, "older", 0)
	expect(t, gathered(t, server, keys), Fail, `held by "older", without an expiry`, "DEL jobs:lock")
	if ttl := admin.TTL(t.Context(), lock).Val(); ttl != -1 {
		t.Errorf("the lock has an expiry now: %v", ttl)
	}
}

func TestQuarantine(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	bid := contract.Bid{Candidate: contract.Candidate{Key: lock, ID: "other", TTL: time.Hour}, Claim: "one", SeenTerm: 7}
	if state, err := redisstore.New(server.Client(t)).Acquire(t.Context(), bid); err != nil || state.Verdict != contract.Quarantined {
		t.Fatalf("%v, %v", state.Verdict, err)
	}
	expect(t, gathered(t, server, election), Fail, "--ttl of 1h00m", "leader end-quarantine --key jobs:lock --others-are-gone")
	expect(t, gathered(t, server, permissions), OK)
}

func TestPausedElection(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	operator := leaderelection.Operator{Store: redisstore.New(server.Client(t)), Key: config().RedisKeyName, Name: "alice"}
	_, err := operator.Pause(t.Context(), leaderelection.UntilResume, false)
	must.Succeed(t, err)
	expect(t, gathered(t, server, election), Warn, `"alice" has had it paused since`, "leader resume --key "+config().RedisKeyName)
}

// An older program's info is kept, which has no term: nor has the examination.
func TestOlderProgramsInfoIsKept(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	admin := server.Client(t)
	for _, text := range []string{`{"instance_id":"older"}`, `{"instance_id":"older","term":0}`, `{"instance_id":"ours","term":1795385494684374}`} {
		admin.Set(t.Context(), info, text, 0)
		expect(t, gathered(t, server, keys), OK)
		expect(t, gathered(t, server, permissions), OK)
		if got := admin.Get(t.Context(), info).Val(); got != text {
			t.Errorf("of %s is left %q", text, got)
		}
	}
}

func TestAMemoryLimitThatCannotBeParsedIsNotTakenForNone(t *testing.T) {
	r := Result{Check: "eviction", Status: OK}
	eviction(t.Context(), &target{info: map[string]string{"maxmemory": "2.5G", "maxmemory_policy": "allkeys-lru"}}, &r)
	expect(t, r, Warn, `"2.5G" instead of a number`)
}
