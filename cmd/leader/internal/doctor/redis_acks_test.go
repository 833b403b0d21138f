package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestReplicasAreComparedWithTheAcks(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		acks, connected, known int64
		status                 Status
		want                   string
	}{
		"one more replica":           {acks: 1, connected: 2, known: 2, status: OK, want: "the right number"},
		"the same with three":        {acks: 2, connected: 3, known: 3, status: OK, want: "the right number"},
		"a replica is not yet known": {acks: 1, connected: 2, known: 1, status: OK, want: "the right number"},
		"no replica":                 {acks: 1, connected: 0, known: 0, status: Warn, want: "cannot lead"},
		"no replica to spare":        {acks: 1, connected: 1, known: 1, status: Warn, want: "run 2 replicas"},
		"one of two is down":         {acks: 1, connected: 1, known: 2, status: Warn, want: "start the missing replicas"},
		"too many":                   {acks: 1, connected: 3, known: 3, status: Warn, want: "two leaders -> set WithReplicaAcks to 2"},
		"too many, and one is down":  {acks: 1, connected: 2, known: 3, status: Warn, want: "two leaders -> start the missing"},
	} {
		t.Run(name, func(t *testing.T) {
			target := redisTarget{acks: test.acks, known: knownReplicas{count: test.known}}
			r := Result{Status: OK}
			target.judgeReplicaCount(&r, test.connected)
			expect(t, r, test.status, test.want)
		})
	}
}

// examineWithAcks runs the doctor until the replication check has counted the given replicas.
func examineWithAcks(t *testing.T, p Options, acks int, counted string) Result {
	t.Helper()
	p.Config = config()
	p.ReplicaAcks = acks
	var r Result
	eventually.That(t, "the doctor to report that "+counted, func() bool {
		r = examineWith(t, p, ignoreProgress).of["replication"]
		return strings.Contains(r.Found, counted)
	})
	return r
}

func TestAcksWithoutSentinelsCountOnlyConnectedReplicas(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0"))
	redistest.Start(t).Follow(primary)
	redistest.Start(t).Follow(primary)
	const counted = "2 replica(s) are connected; the doctor cannot count any that are down"

	p := Options{Client: newClient(t, documentedUser(t, primary))}
	expect(t, examineWithAcks(t, p, 0, "2 replica(s)"), Warn, "cannot read min-replicas-to-write", "there are two leaders")
	expect(t, examineWithAcks(t, p, 1, counted), Warn, "WAIT is refused", "ACL SETUSER elector +wait")

	p.Client = newClient(t, documentedUser(t, primary, "+wait"))
	expect(t, examineWithAcks(t, p, 1, counted), OK, "cannot see the instances' settings")
}

func TestAcksCountTheReplicasThatSentinelsKnow(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 3)
	sentinels.SetDownAfter(time.Minute) // so that a stall causes no failover
	p := Options{Client: sentinels.Client(t), Sentinel: sentinels.Options()}
	sentinels.Servers[3].Kill()

	r := examineWithAcks(t, p, 1, "2 replica(s) are connected, and 3 known to the Sentinels")
	expect(t, r, Warn, "two leaders", "SENTINEL RESET "+p.Sentinel.MasterName)

	for _, sentinel := range sentinels.Monitors() {
		must.Run(t, sentinel.CLI("SENTINEL", "RESET", p.Sentinel.MasterName))
	}
	expect(t, examineWithAcks(t, p, 1, "2 replica(s) are connected, and 2 known"), OK, "the right number")
}

func TestAcksCountTheReplicasThatTheClusterKnows(t *testing.T) {
	t.Parallel()
	outlastStalls := redistest.WithConfig("cluster-node-timeout", "15000")
	cluster := redistest.StartCluster(t, 1, 3, outlastStalls, redistest.WithConfig("repl-diskless-sync-delay", "0"))
	primary := cluster.Shards[0][0]
	p := Options{Client: cluster.Client(t)}
	const allThree = "3 replica(s) are connected, and 3 known to the Cluster"
	expect(t, examineWithAcks(t, p, 2, allThree), Warn, "cluster-allow-replica-migration is yes")

	options := cluster.Options()
	for _, node := range cluster.Nodes() {
		user := documentedUser(t, node, "+wait", "+cluster|slots", "+cluster|shards", "+command")
		options.Username = user.Username
		options.Password = user.Password
	}
	restricted := Options{Client: redis.NewClusterClient(options)}
	defer restricted.Client.Close()
	expect(t, examineWithAcks(t, restricted, 2, allThree), OK, "cannot read cluster-allow-replica-migration, which must be no")
	expect(t, examineWithAcks(t, restricted, 0, "3 replica(s)"), Warn, "two leaders unless cluster-node-timeout is short")

	must.Run(t, primary.CLI("CONFIG", "SET", "cluster-allow-replica-migration", "no"))
	expect(t, examineWithAcks(t, p, 2, allThree), OK, "the right number")

	cluster.Shards[0][3].Kill()
	r := examineWithAcks(t, restricted, 1, "2 replica(s) are connected, and 3 known")
	expect(t, r, Warn, "two leaders", "CLUSTER FORGET")
}

// A primary that has failed returns as a replica.
func TestAcksCountAFormerClusterPrimary(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3, 1)
	old := cluster.PrimaryOf(lock)
	old.Kill()
	eventually.That(t, "another primary", func() bool { return cluster.PrimaryOf(lock) != nil })
	cluster.AwaitHealth()

	// Some versions of Redis 7.2 and 7.4 list no slots for such a shard.
	r := examineWithAcks(t, Options{Client: cluster.Client(t)}, 1, "0 replica(s) are connected")
	if !strings.Contains(r.Found, "1 known to the Cluster") && !strings.Contains(r.Found, "cannot count") {
		t.Errorf("got %q, want it to count the former primary, or to say that it cannot", r.Found)
	}
}
