//go:build unix

package e2e

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// startWithReplicas returns a primary, followed by its two replicas.
func startWithReplicas(t *testing.T) (primary, successor, spare *redistest.Server) {
	instantSync := redistest.WithConfig("repl-diskless-sync-delay", "0")
	primary = redistest.Start(t, instantSync)
	successor = redistest.Start(t, instantSync)
	spare = redistest.Start(t)
	successor.Follow(primary)
	spare.Follow(primary)
	return primary, successor, spare
}

// The old primary stays writable, so only the instance itself can decide to leave it.
func TestF13LeaderLeavesAReplacedPrimary(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct {
		parameters string
		losesDNS   bool
	}{
		"without reconnecting": {parameters: "?conn_max_lifetime=24h"},
		"without DNS":          {losesDNS: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			primary, successor, dead := startWithReplicas(t)
			dead.Kill()
			address := servertest.NewProxy(t, primary.Addr())
			args := append([]string{"--key", "jobs", "--ttl", "5s"}, readLineCommand...)
			startRun(t, "redis://"+address.Addr()+test.parameters, args...).awaitLog("leading")

			successor.Promote()
			reached := successor
			if test.losesDNS {
				reached = dead
			}
			address.Redirect(reached.Addr())
			startRun(t, successor.URL(), args...)
			client := primary.Client(t)
			await(t, "the end of the lease on the old primary", func() bool {
				exists, err := client.Exists(t.Context(), "jobs").Result()
				return err == nil && exists == 0
			})
		})
	}
}

// The holder on the old primary can renew its lease until the replica moves.
func TestF14LockThatArrivesAfterAReplicaHasChangedSides(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, successor, spare := startWithReplicas(t)
	flags := []string{"--key", "jobs", "--ttl", "6s", "--replica-acks", "1"}
	lock := func(server *redistest.Server, args ...string) *process {
		return startOn(t, server.URL(), slices.Concat([]string{"lock"}, flags, args)...)
	}
	lock(primary, "--", "sh", "-c", "echo started; read line").awaitOutput("started")
	successor.Promote()
	// This caller leaves a quarantine behind, which must not count.
	early := lock(successor, "--", "true")
	early.awaitLog("too few replicas")
	early.signal(syscall.SIGTERM)
	early.status()

	moved := time.Now()
	spare.Follow(successor)
	lock(successor, "--", "sh", "-c", "echo started; read line").awaitOutput("started")
	if waited := time.Since(moved); waited < 6*time.Second {
		t.Errorf("the next command started %v after the move, want at least the old lease of 6s", waited)
	}
}

// The warning's remedy is for Go programs. A long lifetime leaves only the constructor to prevent it.
func TestLeaderGetsNoWarningAboutItsRedisClient(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 1)
	primary := "redis://" + sentinels.Servers[0].Addr()
	options := sentinels.Options()
	for _, url := range []string{
		primary,
		primary + "?conn_max_lifetime=24h",
		"redis+sentinel://" + strings.Join(options.SentinelAddrs, ",") + "/" + options.MasterName,
	} {
		leader := startRun(t, url, "--key", "jobs", "--ttl", "3s", "--", "true")
		leader.expectStatus(0)
		if log := leader.stderr.String(); strings.Contains(log, "if a replica of this Redis is promoted") {
			t.Errorf("%s: got this log, want no warning about the client:\n%s", url, log)
		}
	}
}
