package browsertest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/register"
)

var leader string // the path of the leader binary

func TestMain(m *testing.M) {
	flag.StringVar(&leader, "leader", "", "the `path` of a leader binary to test, such as that of a release (default: build one)")
	flag.Parse()
	dir, err := os.MkdirTemp("", "leader")
	if err != nil {
		panic(err)
	}
	if leader == "" {
		leader = filepath.Join(dir, "leader")
		if output, err := testenv.Tool("go", "build", "-C", "../../cmd/leader", "-o", leader, ".").CombinedOutput(); err != nil {
			panic(fmt.Sprintf("%v: %s", err, output))
		}
	}
	redis.SetLogger(&logging.VoidLogger{}) // go-redis would log every closed connection
	status := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(status)
}

// storeServer is the server of a store, which a test can freeze.
type storeServer interface {
	URL() string
	Pause()
	Resume()
}

// onEachStore runs a test with a new Redis and with a new PostgreSQL.
func onEachStore(t *testing.T, test func(t *testing.T, b *browser, server storeServer)) {
	t.Parallel() // these tests mostly wait for the quarantine of a new store
	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		test(t, openBrowser(t), redistest.Start(t))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		b := openBrowser(t)
		server := postgrestest.Start(t)
		schema, err := exec.Command(leader, "schema").Output()
		must.Succeed(t, err)
		must.Run(t, exec.Command(postgrestest.Program(t, "psql"), "--no-psqlrc", "--command", string(schema), server.URL()))
		test(t, b, server)
	})
}

// startService runs an instance of leader run until the test ends.
func startService(t *testing.T, server storeServer, key, id string) *exec.Cmd {
	t.Helper()
	process, _ := start(t, server, "run", "--quiet", "--key", key, "--id", id, "--", "sleep", "1000")
	return process
}

// query returns the output of a command such as leader status, whatever its exit status.
func query(server storeServer, args ...string) string {
	output, _ := exec.Command(leader, append(args, "--store", server.URL())...).CombinedOutput()
	return string(output)
}

// awaitStatus waits until the output of leader status contains a text.
func awaitStatus(t *testing.T, server storeServer, key, text string) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(200 * time.Millisecond) {
		status := query(server, "status", "--key", key)
		if strings.Contains(status, text) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("got the status\n%s\nwant it to contain %q", status, text)
		}
	}
}

// start runs the leader binary until the test ends. first returns the first line of its standard
// output.
func start(t testing.TB, server storeServer, args ...string) (process *exec.Cmd, first func() string) {
	t.Helper()
	cmd := exec.Command(leader, args...)
	cmd.Env = append(os.Environ(), "LEADER_STORE="+server.URL(), "LEADER_CONFIG="+os.DevNull)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	must.Succeed(t, err)
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		timer := time.AfterFunc(waitTimeout, func() { _ = cmd.Process.Kill() })
		defer timer.Stop()
		_ = cmd.Wait()
	})
	return cmd, func() string {
		line, err := bufio.NewReader(out).ReadString('\n')
		must.Succeed(t, err)
		return line
	}
}

// openDashboard starts leader dashboard and returns the URL that it prints.
func openDashboard(t testing.TB, server storeServer, args ...string) (process *exec.Cmd, address string) {
	t.Helper()
	process, first := start(t, server, append([]string{"dashboard", "--listen", "127.0.0.1:0"}, args...)...)
	_, address, _ = strings.Cut(strings.TrimSpace(first()), " at ")
	return process, address
}

// lead runs a candidate in this process until the test ends.
func lead(t *testing.T, store contract.Store, key, id string) *leaderelection.Election {
	t.Helper()
	election := elect(t, store, key, id)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = election.Start(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })
	return election
}

func elect(t testing.TB, store contract.Store, key, id string) *leaderelection.Election {
	t.Helper()
	config := leaderelection.NewConfig(key)
	config.InstanceID = id
	election, err := leaderelection.New(store, config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	return election
}

// seedHistory inserts a day of made-up events before the history of an election that has just
// started.
func seedHistory(t *testing.T, client redis.UniversalClient, key string) {
	t.Helper()
	seedEvents(t, client, key, []pastEvent{
		{19 * time.Hour, register.Event{Kind: "begin", Term: 1, Holder: "worker-1"}},
		{13*time.Hour + 400*time.Millisecond, register.Event{Kind: "end", Term: 1, Holder: "worker-1", Reason: "stopped", Drained: 300 * time.Millisecond}},
		{13 * time.Hour, register.Event{Kind: "begin", Term: 2, Holder: "worker-2"}},
		{8*time.Hour + 20*time.Minute, register.Event{Kind: "end", Term: 2, Holder: "worker-2", Reason: "failed"}},
		{7*time.Hour + 50*time.Minute, register.Event{Kind: "begin", Term: 3, Holder: "worker-3"}},
		{150*time.Minute + time.Second, register.Event{Kind: "step-down", Term: 3, By: "alice, ticket 4711", To: "worker-1"}},
		{150*time.Minute + 300*time.Millisecond, register.Event{Kind: "end", Term: 3, Holder: "worker-3", Reason: "stepped down", By: "alice, ticket 4711"}},
		{150 * time.Minute, register.Event{Kind: "begin", Term: 4, Holder: "worker-1"}},
		{20 * time.Millisecond, register.Event{Kind: "end", Term: 4, Holder: "worker-1", Reason: "stopped"}},
	})
}

// pastEvent is an event that happened some time before the election's first term.
type pastEvent struct {
	before time.Duration
	register.Event
}

// seedEvents is like seedHistory, but inserts the given events, which must be ordered oldest first.
func seedEvents(t *testing.T, client redis.UniversalClient, key string, events []pastEvent) {
	t.Helper()
	stream := "{" + key + "}:history"
	var known []redis.XMessage
	await.That(t, "a leader of "+key, func() bool {
		known = client.XRange(t.Context(), stream, "-", "+").Val()
		return len(known) > 0
	})
	must.Succeed(t, client.Del(t.Context(), stream).Err())
	milliseconds, _, _ := strings.Cut(known[0].ID, "-")
	began, err := strconv.ParseInt(milliseconds, 10, 64)
	must.Succeed(t, err)
	for _, past := range events {
		addEvent(t, client, key, time.UnixMilli(began), past)
	}
	for _, event := range known {
		must.Succeed(t, client.XAdd(t.Context(), &redis.XAddArgs{Stream: stream, ID: event.ID, Values: event.Values}).Err())
	}
}

// addEvent appends an event to an election's history, at the time past.before earlier than now.
func addEvent(t *testing.T, client redis.UniversalClient, key string, now time.Time, past pastEvent) {
	t.Helper()
	past.Host = "vm"
	text, err := json.Marshal(past.Event)
	must.Succeed(t, err)
	id := strconv.FormatInt(now.Add(-past.before).UnixMilli(), 10)
	must.Succeed(t, client.XAdd(t.Context(), &redis.XAddArgs{Stream: "{" + key + "}:history", ID: id, Values: []any{"event", string(text)}}).Err())
}

// seedElections creates other elections in the same store, some of them with problems.
func seedElections(t *testing.T, store contract.Store) {
	t.Helper()
	for _, key := range []string{"billing-export", "mail-digest", "price-feed", "search-index", "session-cleanup", "webhooks"} {
		lead(t, store, key, key+"-7f9c4")
	}
	ctx, stop := context.WithCancel(t.Context())
	must.Succeed(t, elect(t, store, "thumbnails", "thumbnails-x2x9q").Lead(ctx, func(context.Context) error { stop(); return nil }))
	_, err := elect(t, store, "invoices", "vm-2").Once(t.Context(), time.Hour, func(context.Context) error { return nil })
	must.Succeed(t, err)
	failure := errors.New("no space left on device")
	if _, err := elect(t, store, "backup", "vm-1").Once(t.Context(), time.Hour, func(context.Context) error { return failure }); !errors.Is(err, failure) {
		t.Fatalf("Once returned %v, want %v", err, failure)
	}
	bid := contract.Bid{Candidate: contract.Candidate{Key: "report", ID: "vm-1", TTL: leaderelection.DefaultLockTTL}, Claim: "first"}
	late, err := store.Acquire(t.Context(), bid)
	if err != nil || late.Verdict != contract.Granted {
		t.Fatalf("Acquire = %+v, %v; want a granted lease", late, err)
	}
	late.Lease.Key, late.Lease.Since = "report", late.Now.Add(-72*time.Hour)
	must.Succeed(t, store.Release(t.Context(), late.Lease, contract.End{Reason: contract.ReasonFinished, Done: &contract.Outcome{Per: 12 * time.Hour}}))
	operator := leaderelection.Operator{Store: store, Key: "reindex", Name: "bob"}
	_, err = operator.Pause(t.Context(), 2*time.Hour, false)
	must.Succeed(t, err)
}
