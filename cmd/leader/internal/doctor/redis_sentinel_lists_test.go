package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/testenv"
)

// examineUntil runs the doctor under Sentinel until a check's finding contains want.
func examineUntil(t *testing.T, sentinels *redistest.Sentinels, check, want string) (found findings) {
	t.Helper()
	p := Options{Client: sentinels.Client(t), Sentinel: sentinels.Options(), Config: config()}
	eventually.That(t, "the doctor to report that "+want, func() bool {
		found = examineWith(t, p, ignoreProgress)
		return strings.Contains(found.of[check].Found, want)
	})
	return found
}

// withLeader returns the findings as if the election had a leader, whose absence would be the more
// urgent cause.
func (f findings) withLeader() findings {
	e := evidence{results: slices.Collect(maps.Values(f.of))}
	e.election.inspection.Leader = &contract.Leader{InstanceID: "a", Term: 1}
	e.election.inspection.Lease.TTL = time.Minute
	f.Answer = e.answer()
	return f
}

// awaitField waits until a Sentinel reports a value in its reply to SENTINEL MASTER.
func awaitField(t *testing.T, sentinel *redistest.Server, name, field string, matches func(string) bool) {
	t.Helper()
	client := redis.NewSentinelClient(sentinel.Options())
	defer client.Close()
	eventually.That(t, "the Sentinel's "+field, func() bool { return matches(client.Master(t.Context(), name).Val()[field]) })
}

func TestSentinelsListReadersAndHideReplicas(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 2, readerOptions...)
	sentinels.Servers[2].Configure("replica-announced", "no")
	reader := startReader(t, sentinels.Servers[0])
	name := sentinels.Options().MasterName
	for _, sentinel := range sentinels.Monitors() {
		awaitField(t, sentinel, name, "num-slaves", func(n string) bool { return n == "3" })
		admin := sentinel.Client(t)
		eventually.That(t, "the replica to be hidden", func() bool {
			listed, _ := admin.Do(t.Context(), "SENTINEL", "REPLICAS", name).Slice()
			return len(listed) == 2
		})
	}
	must.Succeed(t, reader.Close())

	found := examineUntil(t, sentinels, "replication", "2 replica(s) are connected")
	found.expect("replication", OK, "and 2 known to the Sentinels")
	found.expect("topology", OK)
}

func TestAStaleReplicaOfOneSentinelIsReported(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 2)
	name := sentinels.Options().MasterName
	sentinels.Servers[2].Kill()
	examineUntil(t, sentinels, "replication", "1 replica(s) are connected")
	reset := func(sentinel *redistest.Server) {
		must.Run(t, sentinel.CLI("SENTINEL", "RESET", name))
		awaitField(t, sentinel, name, "num-slaves", func(n string) bool { return n == "1" })
		awaitField(t, sentinel, name, "num-other-sentinels", func(n string) bool { return n == "2" })
	}
	reset(sentinels.Monitors()[0])
	reset(sentinels.Monitors()[1])

	found := examineUntil(t, sentinels, "replication", "1 replica(s) are connected")
	found.expect("replication", Warn, "1 replica(s) that are missing", "stop all elections", "not partitioned", "SENTINEL RESET "+name)
	found.expect("topology", OK)
	found.withLeader().expectAnswer(Yes, "SENTINEL RESET")

	reset(sentinels.Monitors()[2])
	examineUntil(t, sentinels, "replication", "and 1 known").expect("replication", OK)
}

// The primary lists a replica whose machine has vanished until repl-timeout has passed.
func TestASilentReplicaUnderSentinelIsReported(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 2, redistest.WithConfig("repl-timeout", "3600"))
	sentinels.Servers[2].Pause()
	defer sentinels.Servers[2].Kill()
	examineUntil(t, sentinels, "replication", "unresponsive").expect("replication", Warn, "that are missing", "SENTINEL RESET")
}

func TestAStaleSentinelIsReportedBeforeItIsFlagged(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 1)
	sentinels.SetDownAfter(time.Hour)
	gone := sentinels.Monitors()[2]
	gone.Kill()

	found := examineUntil(t, sentinels, "topology", "1 Sentinel(s) that are down ("+gone.Addr()+")")
	found.expect("topology", Warn, "can stop all elections", "gone for good", "not partitioned", "SENTINEL RESET "+sentinels.Options().MasterName)
	found.expect("replication", OK)
	found.withLeader().expectAnswer(Yes, "SENTINEL RESET")

	sentinels.Monitors()[1].Kill()
	r := examineUntil(t, sentinels, "topology", "2 Sentinel(s) that are down").of["topology"]
	expect(t, r, Warn, "no leader after a failover")
	if got := strings.Count(r.Remedy, "SENTINEL RESET"); got != 1 {
		t.Errorf("got the remedy %q, want SENTINEL RESET once", r.Remedy)
	}
}

func TestSentinelsThatSpellThePrimaryDifferentlyAgree(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 1)
	name := sentinels.Options().MasterName
	direct := sentinels.Monitors()[2] // the others reach the primary through a proxy
	redisusers.Enter(t, fmt.Sprintf("SENTINEL REMOVE %[1]s\nSENTINEL MONITOR %[1]s 127.0.0.1 %d 2", name, sentinels.Servers[0].Port), direct)
	awaitField(t, direct, name, "runid", func(id string) bool { return id != "" })

	if got := examineUntil(t, sentinels, "topology", "Sentinels with").of["topology"].Found; strings.Contains(got, "disagree") {
		t.Errorf("got %q, want no disagreement", got)
	}
}
