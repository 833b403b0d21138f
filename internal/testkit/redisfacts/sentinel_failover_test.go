package redisfacts

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestSentinelPromotesReplicaThatRestartedWithoutItsPrimary(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	deployment := startSentinels(t, 1)
	primary := connect(t, deployment.Servers[0])
	replica := connect(t, deployment.Servers[1])
	primary.awaitAcknowledgment()
	host, port, _ := net.SplitHostPort(deployment.Front().Addr())
	redistest.WithConfig("replicaof", host, port)(replica.Server) // applies from the next start

	deployment.Isolate()
	replica.RestartEmpty()
	if got := replica.info("role"); got != "slave" {
		t.Fatalf("got the role %q after the restart, want slave", got)
	}
	deployment.AwaitPrimary(primary.Server)
	if got := replica.do("DBSIZE"); got != int64(0) {
		t.Errorf("the promoted replica has %v keys, want none because it never synced again", got)
	}
}

func TestOldPrimaryAcceptsWritesForSecondsAfterSentinelFailover(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	// A sentinel demotes a server that has reported the wrong role for four publish periods. It
	// checks that at each INFO, which it requests every ten seconds.
	const earliestDemotion = 8 * time.Second
	var overlap time.Duration
	ok := servertest.RepeatIfStalled(maxRuns, func() bool {
		deployment := startSentinels(t, 1)
		deployment.UseDefaultTimings()
		old := connect(t, deployment.Servers[0])
		promoted := connect(t, deployment.Servers[1])
		begun := time.Now()
		deployment.Failover()
		eventually(t, "the promotion", func() bool { return promoted.info("role") == "master" })
		promotedAt := time.Now()

		overlap = 0
		eventually(t, "the old primary to refuse a write", func() bool {
			sent := time.Now()
			err := old.client.Set(t.Context(), "key", "value", 0).Err()
			if err == nil {
				overlap = sent.Sub(promotedAt)
			}
			return redis.HasErrorPrefix(err, "READONLY")
		})
		if elapsed := time.Since(begun); elapsed < earliestDemotion {
			t.Fatalf("the old primary was demoted after %v, want at least %v", elapsed, earliestDemotion)
		}
		return overlap >= earliestDemotion/2
	})
	t.Logf("both primaries accepted writes for %v", overlap)
	if !ok {
		t.Errorf("both primaries accepted writes for %v, want at least %v", overlap, earliestDemotion/2)
	}
}

func TestConductingSentinelNamesNewPrimaryBeforeItSwitches(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	deployment := startSentinels(t, 2)
	conductor := connectSentinel(t, deployment, 0)
	bystander := connectSentinel(t, deployment, 1)
	for _, s := range deployment.Monitors() {
		connect(t, s).do("SENTINEL", "SET", conductor.name, "failover-timeout", time.Hour.Milliseconds())
	}
	replicas := deployment.Servers[1:]
	for _, replica := range replicas {
		replica.PermitUser("default", "-psync", "-sync") // once promoted, it lets no replica sync
	}
	events := conductor.commands.Subscribe(t.Context(), "+slave-reconf-done", "+switch-master")
	defer events.Close()
	_, err := events.ReceiveTimeout(t.Context(), await.Timeout)
	must.Succeed(t, err)
	oldPort := conductor.primary()["port"]

	deployment.Failover()
	var newPort string
	eventually(t, "GET-MASTER-ADDR-BY-NAME to name the new primary", func() bool {
		addr, err := conductor.commands.GetMasterAddrByName(t.Context(), conductor.name).Result()
		must.Succeed(t, err)
		newPort = addr[1]
		return newPort != oldPort
	})
	eventually(t, "another sentinel to switch", func() bool { return bystander.primary()["port"] == newPort })
	time.Sleep(3 * time.Second) // enough for a failover that waits for nothing
	if got := conductor.primary()["port"]; got != oldPort {
		t.Fatalf("SENTINEL MASTER has port %s before the other replica's sync, want the old port %s", got, oldPort)
	}

	for _, replica := range replicas {
		replica.PermitUser("default", "+psync", "+sync")
	}
	eventually(t, "SENTINEL MASTER to name the new primary", func() bool { return conductor.primary()["port"] == newPort })
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	for _, want := range []string{"+slave-reconf-done", "+switch-master"} {
		event, err := events.ReceiveMessage(ctx)
		must.Succeed(t, err)
		if event.Channel != want {
			t.Fatalf("got the event %v, want %s", event, want)
		}
	}
}
