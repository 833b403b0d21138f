package e2e

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
)

// This file follows the setup steps of docs/stores/redis.md and redis-replicas.md on servers that an
// application uses, and then makes the primary fail.

const (
	redisPage    = storePages + "redis.md"
	replicasPage = storePages + "redis-replicas.md"
)

func TestProcedureSetUpOneRedis(t *testing.T) {
	procedure(t, func(f *fleet) {
		server, app := installRedis(t)
		f.application = app

		addRedisUsers(t, server)
		f.connectAsDocumented(redisPage, "redis", []string{server.Addr()})

		f.restartStore = server.RestartCleanly
	})
}

// A replicatedRedis is a deployment that has been set up as the page says, with a running election.
type replicatedRedis struct {
	nodes   []*redistest.Server
	primary func() *redistest.Server // of the election; nil during a failover
	isolate func() (heal func())     // partitions the first primary from the other servers

	closesLinks bool // isolate closes the replicas' connections, instead of leaving them silent
}

var replicatedSetups = map[string]func(f *fleet) replicatedRedis{
	"Sentinel": (*fleet).setUpSentinel,
	"Cluster":  (*fleet).setUpCluster,
}

func (f *fleet) setUpSentinel() replicatedRedis {
	f.Helper()
	sentinels, app := installSentinels(f.T)
	f.application = app
	name := sentinels.Options().MasterName

	addSentinelUsers(f.T, sentinels)
	f.connectAsDocumented(replicasPage, "redis+sentinel", sentinels.Options().SentinelAddrs, "/main", "/"+name)

	return replicatedRedis{
		nodes:   sentinels.Servers,
		primary: sentinels.Primary,
		isolate: func() func() {
			sentinels.Isolate()
			return sentinels.Heal
		},
	}
}

func (f *fleet) setUpCluster() replicatedRedis {
	f.Helper()
	cluster, app := installCluster(f.T, 2)
	f.application = app

	addClusterUsers(f.T, cluster)
	f.connectAsDocumented(replicasPage, "redis+cluster", cluster.Options().Addrs)

	return replicatedRedis{
		nodes:   cluster.Nodes(),
		primary: func() *redistest.Server { return cluster.PrimaryOf("jobs") },
		isolate: func() func() { return cluster.Isolate(cluster.PrimaryOf("jobs")) },

		closesLinks: true,
	}
}

// onReplicatedRedis runs a procedure after each of those setups.
func onReplicatedRedis(t *testing.T, steps func(f *fleet, r replicatedRedis)) {
	nightly(t)
	t.Parallel()
	for name, setUp := range replicatedSetups {
		t.Run(name, func(t *testing.T) {
			procedure(t, func(f *fleet) { steps(f, setUp(f)) })
		})
	}
}

func TestProcedureReplicatedRedisSurvivesAKilledPrimary(t *testing.T) {
	onReplicatedRedis(t, func(f *fleet, r replicatedRedis) {
		leader := f.awaitLeader()

		r.primary().Kill()

		f.awaitSuccessor(leader)
	})
}

// The leader stays with the old primary, which keeps accepting writes.
func TestProcedureReplicatedRedisSurvivesAPartition(t *testing.T) {
	onReplicatedRedis(t, func(f *fleet, r replicatedRedis) {
		old := r.primary()
		f.stopAll()
		// A client of that one server cannot reach the other side, unlike a client of the deployment.
		flags := []string{"--store", "redis://" + loginOf("elector") + "@" + old.Addr()}
		if r.closesLinks { // such a client would take that for a shutdown of the replicas
			redisusers.Change(f.T, redisusers.Addition(f.T, "elector", "elector", "+wait"), r.nodes...)
			flags = append(flags, "--replica-acks", "1")
		}
		f.start("isolated", slices.Concat(f.flags, flags)...)
		leader := f.awaitLeader()

		heal := r.isolate()
		f.awaitFailover("another primary", func() bool { return hasOtherPrimary(f.T, r.nodes, old) })
		if leader.isWorking() { // an overlap would depend on when the Cluster's nodes last sent a ping
			f.problemf("the isolated leader still works after the failover, want it to have stopped")
		}
		f.env[0] = strings.Replace(f.env[0], byName(old.Addr())+",", "", 1)
		f.start("a", f.flags...)
		f.start("b", f.flags...)
		f.awaitSuccessor(leader)

		heal()
		f.stop("isolated")
		f.expectStableLeader()
	})
}

// hasOtherPrimary reports whether a node other than old has been promoted.
func hasOtherPrimary(t *testing.T, nodes []*redistest.Server, old *redistest.Server) bool {
	t.Helper()
	wasPromoted := regexp.MustCompile(`(?s)role:master.*second_repl_offset:\d`)
	return slices.ContainsFunc(nodes, func(node *redistest.Server) bool {
		return node != old && wasPromoted.MatchString(redisCLI(t, node, "INFO", "replication"))
	})
}

// awaitSuccessor waits until a later term than the leader's has started, and logs how long no
// instance was working.
func (f *fleet) awaitSuccessor(leader shift) {
	f.Helper()
	var stopped time.Time
	f.awaitFailover("the next term", func() bool {
		if stopped.IsZero() && !leader.isWorking() {
			stopped = time.Now()
		}
		return slices.ContainsFunc(f.shifts(), func(s shift) bool { return s.term > leader.term })
	})
	if !stopped.IsZero() {
		f.Logf("the work stopped for at least %v", time.Since(stopped).Round(time.Second))
	}
}

// awaitFailover is like await, but allows for Redis's default timeouts, and for a sentinel that does
// nothing for 30s after each stall.
func (f *fleet) awaitFailover(what string, condition func() bool) {
	f.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !condition(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.Fatalf("timed out waiting for %s", what)
		}
	}
}

// connectAsDocumented runs a page's shell commands for a URL scheme. The replacements are pairs
// of old and new text.
func (f *fleet) connectAsDocumented(page, scheme string, addrs []string, replacements ...string) {
	f.Helper()
	script := docexample.Block(f.T, page, "export LEADER_STORE='"+scheme+"://")
	script = regexp.MustCompile(`(host\d:\d+,?)+`).ReplaceAllString(script, byName(strings.Join(addrs, ",")))
	replacements = append(replacements,
		"SENTINEL_PASSWORD", sentinelPassword,
		"PASSWORD", url.QueryEscape(userPassword),
		"--key scheduler", "",
		"-- ./scheduler", "",
		"'", "",
	)
	for line := range strings.Lines(strings.NewReplacer(replacements...).Replace(script)) {
		switch words := strings.Fields(line); {
		case words[0] == "export":
			f.env = append(f.env, words[1])
		case words[1] == "run":
			f.launch(words[2:]...)
			f.expectCleanReport(words[2:]...)
		default:
			f.expectCleanReport(words[2:]...)
		}
	}
}
