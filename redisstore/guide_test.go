//go:build unix

package redisstore_test

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

const (
	leaderGuide    = "../docs/guides/leader.md"
	callbacksGuide = "../docs/guides/callbacks.md"
)

// The lease lasts an hour here, so a stall cannot end it, and the second instance leads only if the
// first has released it. The program has the guide's observer for new leaders.
func TestServiceInTheGuideHandsOverAndReportsTheNewLeader(t *testing.T) {
	t.Parallel()
	program := serviceOn(t, redistest.StartMini(t, fakeredis.WithUptime(24*time.Hour)).Addr())
	program = replace(t, program, "probes :=", docexample.Block(t, leaderGuide, "onNewLeader :=")+"probes :=")
	program = replace(t, program, "WithObserver(probes)", "WithObserver(probes), onNewLeader")
	fleet := docexample.NewFleet(t, program)

	first := startService(t, fleet, http.StatusOK)
	first.Await("sent invoice")
	second := startService(t, fleet, http.StatusOK)
	second.Await(fmt.Sprint("the leader is ", first.Pid))
	first.Stop()
	second.Await(fmt.Sprint("the leader is ", second.Pid))
	second.Await("sent invoice")
	second.Stop()
	must.Succeed(t, checkOneWorkerPerTerm(fleet.Log()))
}

func TestServiceInTheGuideIsNotReadyWithoutRedis(t *testing.T) {
	t.Parallel()
	startService(t, docexample.NewFleet(t, serviceOn(t, servertest.FreeAddress())), http.StatusServiceUnavailable)
}

func TestServiceInTheGuideLeadsWithoutAServerInDevelopment(t *testing.T) {
	t.Parallel()
	program := replace(t, serviceOn(t, servertest.FreeAddress()), `"log"`, `"log"; "example.com/leaderelection/memstore"`)
	program = replace(t, program,
		"election, err := leaderelection.New(redisstore.New(client), config, leaderelection.WithObserver(probes))",
		docexample.Block(t, leaderGuide, "election, err := leaderelection.New(memstore")+"_ = client")
	fleet := docexample.NewFleet(t, program)
	for range 2 {
		fleet.Start("PORT=0").Await("worker started")
	}
}

// The second instance runs in strict FIPS mode, where hashing a script with SHA-1 must not panic.
func TestFenceInTheGuideRejectsAPausedLeader(t *testing.T) {
	t.Parallel()
	program := docexample.Block(t, "../docs/guides/fencing.md", "package main")
	fleet := docexample.NewFleet(t, strings.ReplaceAll(program, "localhost:6379", redistest.Start(t).Addr()))
	first := fleet.Start()
	first.Await("preparing edition")
	must.Succeed(t, first.Signal(syscall.SIGSTOP))
	second := fleet.Start("GODEBUG=fips140=only")
	second.Await("preparing edition")
	must.Succeed(t, first.Signal(syscall.SIGCONT))
	first.Await("work returned an error after its term had ended")
	first.Await("fence:")
	second.Stop()
	first.Await("fence:", "INFO leading", "preparing edition")
}

// serviceOn returns the guide's first program, with the test's addresses and a long lease. The
// process ID is its InstanceID.
func serviceOn(t *testing.T, redis string) string {
	t.Helper()
	program := docexample.Block(t, leaderGuide, "package main")
	program = strings.ReplaceAll(program, "localhost:6379", redis)
	program = replace(t, program, `":" +`, `"127.0.0.1:" +`)
	program = replace(t, program, `"os"`, `"os"; "strconv"`)
	return replace(t, program, `NewConfig("scheduler")`, `NewConfig("scheduler")
		config.InstanceID = strconv.Itoa(os.Getpid())
		config.LockTTL = time.Hour
		config.HeartbeatInterval = 10 * time.Minute // a release may take a heartbeat`)
}

// replace replaces the first occurrence of old, which must exist.
func replace(t *testing.T, program, old, changed string) string {
	t.Helper()
	if !strings.Contains(program, old) {
		t.Fatalf("the guide's program does not contain %s", old)
	}
	return strings.Replace(program, old, changed, 1)
}

// startService returns once /readyz responds with the given status. A follower must be ready too.
func startService(t *testing.T, fleet *docexample.Fleet, status int) *docexample.Instance {
	t.Helper()
	port := servertest.FreePort()
	service := fleet.Start(fmt.Sprint("PORT=", port))
	await.That(t, fmt.Sprint("/readyz to respond with ", status), func() bool {
		response, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", port))
		return err == nil && response.Body.Close() == nil && response.StatusCode == status
	})
	return service
}
