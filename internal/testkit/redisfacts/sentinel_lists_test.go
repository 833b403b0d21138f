package redisfacts

import (
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// startSentinels starts a deployment whose sentinels act again a second after a stall. By default
// they wait for 30 seconds, which would use up most of the timeout of a wait.
func startSentinels(t *testing.T, replicas int) *redistest.Sentinels {
	t.Helper()
	deployment := redistest.StartSentinels(t, replicas)
	for _, s := range deployment.Monitors() {
		connect(t, s).do("SENTINEL", "DEBUG", "tilt-period", time.Second.Milliseconds())
	}
	return deployment
}

// sentinel is a client of one sentinel. Its methods fail the test on any error.
type sentinel struct {
	*server
	name     string // the name under which the sentinel monitors the primary
	commands *redis.SentinelClient
}

// connectSentinel connects to the deployment's sentinel with the given index.
func connectSentinel(t *testing.T, deployment *redistest.Sentinels, index int) *sentinel {
	monitor := deployment.Monitors()[index]
	commands := redis.NewSentinelClient(monitor.Options())
	t.Cleanup(func() { _ = commands.Close() })
	return &sentinel{server: connect(t, monitor), name: deployment.Options().MasterName, commands: commands}
}

// primary returns the fields of SENTINEL MASTER.
func (s *sentinel) primary() map[string]string {
	s.t.Helper()
	fields, err := s.commands.Master(s.t.Context(), s.name).Result()
	must.Succeed(s.t, err)
	return fields
}

// flags returns the flags of the entry with the given port in SENTINEL REPLICAS or SENTINEL
// SENTINELS, or "" if there is no such entry.
func (s *sentinel) flags(list string, port int) string {
	s.t.Helper()
	entries := redis.NewMapStringStringSliceCmd(s.t.Context(), "SENTINEL", list, s.name)
	must.Succeed(s.t, s.commands.Process(s.t.Context(), entries))
	for _, entry := range entries.Val() {
		if entry["port"] == strconv.Itoa(port) {
			return entry["flags"]
		}
	}
	return ""
}

func TestSentinelForgetsNoReplicaOrSentinelUntilReset(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const downAfter = 500 * time.Millisecond
	deployment := startSentinels(t, 1)
	observer := connectSentinel(t, deployment, 0)
	dead := map[string]*redistest.Server{
		"REPLICAS":  deployment.Servers[1],
		"SENTINELS": deployment.Monitors()[1],
	}
	for _, s := range dead {
		s.Kill()
	}
	// The observer alone is no quorum, so a stall causes no failover.
	observer.do("SENTINEL", "SET", observer.name, "down-after-milliseconds", downAfter.Milliseconds())
	time.Sleep(20 * downAfter) // longer than the failover timeout too

	for list, s := range dead {
		eventually(t, "an entry that is down in SENTINEL "+list, func() bool {
			return strings.Contains(observer.flags(list, s.Port), "s_down")
		})
	}
	observer.do("SENTINEL", "RESET", observer.name)
	eventually(t, "the observer to rediscover the running servers", func() bool {
		return observer.primary()["runid"] != "" && observer.flags("SENTINELS", deployment.Monitors()[2].Port) != ""
	})
	for list, s := range dead {
		if got := observer.flags(list, s.Port); got != "" {
			t.Errorf("got an entry with the flags %q in SENTINEL %s after a reset, want none", got, list)
		}
	}
}

func TestSentinelListsReaderWithPortZero(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	deployment := startSentinels(t, 0)
	observer := connectSentinel(t, deployment, 0)
	dial(t, deployment.Servers[0].Addr()).send("SYNC")
	eventually(t, "a replica with port 0", func() bool { return observer.flags("REPLICAS", 0) != "" })
}

func TestSentinelHidesUnannouncedReplicaButCountsIt(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	deployment := startSentinels(t, 1) // waits until the sentinels list the replica
	observer := connectSentinel(t, deployment, 0)
	replica := deployment.Servers[1]
	replica.Configure("replica-announced", "no")

	eventually(t, "the replica to be hidden", func() bool { return observer.flags("REPLICAS", replica.Port) == "" })
	if got := observer.primary()["num-slaves"]; got != "1" {
		t.Errorf("got num-slaves %q, want 1", got)
	}
}

func TestSentinelsSpellOnePrimaryDifferentlyWithSameRunID(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	deployment := startSentinels(t, 0)
	primary := connect(t, deployment.Servers[0])
	proxied := connectSentinel(t, deployment, 0)
	direct := connectSentinel(t, deployment, 1)
	direct.do("SENTINEL", "REMOVE", direct.name)
	direct.do("SENTINEL", "MONITOR", direct.name, "127.0.0.1", primary.Port, 2)
	eventually(t, "the sentinel to hear from the others and the primary", func() bool {
		fields := direct.primary()
		return fields["num-other-sentinels"] == "2" && fields["runid"] != ""
	})

	runID := primary.info("run_id")
	for s, want := range map[*sentinel]string{proxied: deployment.Front().Addr(), direct: primary.Addr()} {
		eventually(t, "a run ID", func() bool { return s.primary()["runid"] != "" })
		fields := s.primary()
		if got := net.JoinHostPort(fields["ip"], fields["port"]); got != want || fields["runid"] != runID {
			t.Errorf("got the primary %s with run ID %q, want %s with %q", got, fields["runid"], want, runID)
		}
	}
}
