//go:build unix

package e2e

import (
	"net"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/redisstore"
)

// The stall outlasts both the default limit for a request and the timeouts of the Redis client.
func TestExplicitTimeoutOutlastsAStalledStore(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	for key, role := range map[string]contract.Sharding{"ingest": {Shards: 1}, "nightly": {}} {
		passFirstQuarantine(t, store, key)
		grant(t, store, key, "a", role)(contract.ReasonStopped)
	}
	run := func(command string) *process {
		return startOn(t, server.URL()+"?read_timeout=500ms", strings.Fields(command)...)
	}

	server.Pause()
	waiting := map[*process]int{
		run("pause --timeout 2m --key ingest --all-shards"): 0,
		run("pause --timeout 2m --key nightly"):             0,
		run("forget --timeout 2m --key other"):              0,
		run("step-down --timeout 2m --key other"):           exit.NoLeader,
	}
	failing := []*process{run("forget --key other"), run("pause --timeout 1s --key ingest --all-shards")}
	time.Sleep(stores.Timeout + 2*time.Second)
	for _, p := range failing {
		p.expectStatus(exit.Failed)
	}
	server.Resume()

	for p, want := range waiting {
		p.expectStatus(want)
	}
}

// The stall outlasts the store's own time limit for reading the history.
func TestExplicitTimeoutOutlastsAStalledPostgreSQL(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := postgrestest.Start(t)
	createTables(t, server.URL(), call("schema").stdout)
	server.Pause()
	waiting := startOn(t, server.URL(), "forget", "--key", "nightly", "--timeout", "2m")
	time.Sleep(stores.Timeout + time.Second)
	server.Resume()
	waiting.expectStatus(0)
}

func TestStalledEtcdLoginReportsTheExplicitTimeout(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	defer silent.Close()
	got := callOn("etcd://app:secret@"+silent.Addr().String(), "pause", "--key", "nightly", "--timeout", "6s")
	expectIn(t, got.stderr, "within 6s")
}
