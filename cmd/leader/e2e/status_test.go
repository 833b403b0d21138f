//go:build unix

package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"sigs.k8s.io/yaml"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/redisstore"
)

// ask runs a short-lived command, checks its exit status and returns its standard output.
func ask(t *testing.T, url string, want int, args ...string) string {
	t.Helper()
	if strings.HasPrefix(url, "redis://") && !strings.Contains(url, "?") {
		url += "?read_timeout=20s" // on a busy machine, go-redis's default of 3s for the first connection is too short
	}
	got := callOn(url, args...)
	if got.status != want {
		t.Errorf("%v: got exit status %d, want %d: %s", args, got.status, want, got.stderr)
	}
	return got.stdout
}

// askFor is like ask, but decodes the command's JSON output.
func askFor[T any](t *testing.T, url string, want int, args ...string) T {
	t.Helper()
	return decode[T](t, ask(t, url, want, append(args, "-o", "json")...), json.Unmarshal)
}

func decode[T any](t *testing.T, text string, unmarshal func([]byte, any) error) (value T) {
	t.Helper()
	if err := unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("decoding the output: %v\n%s", err, text)
	}
	return value
}

// readLineCommand is a command that exits when its standard input is closed.
var readLineCommand = []string{"--", "sh", "-c", "read line"}

func TestStatusAndHistoryOfAHandover(t *testing.T) {
	t.Parallel()
	server := redisWithoutQuarantine(t)
	expectOutput := func(want int, command, words string) {
		t.Helper()
		text := ask(t, server.URL(), want, strings.Fields(command+" --key nightly")...)
		expectIn(t, text, strings.Split(words, ", ")...)
	}
	expectOutput(exit.NoLeader, "status", "not found: this store has no election with this name, run leader list")
	expectOutput(0, "history", "no history")
	first := startCandidate(t, server.URL(), "first", "--address", "http://10.0.0.7:8080")
	first.awaitLog("leading")
	second := startCandidate(t, server.URL(), "second")
	second.awaitFollowing()

	expectOutput(0, "status", "election, nightly, leader, first, http://10.0.0.7:8080, term, since, ago), last heartbeat, lease expires, (in , candidates, second")
	for name, unmarshal := range map[string]func([]byte, any) error{
		"json": json.Unmarshal,
		"yaml": func(text []byte, value any) error { return yaml.Unmarshal(text, value) },
	} {
		got := decode[report.Status](t, ask(t, server.URL(), 0, "status", "--key", "nightly", "--output", name), unmarshal)
		if got.Election != "nightly" || got.State != "led" || got.Leader == nil || got.Leader.ID != "first" || got.Leader.Term != got.Term || got.TTL != 60 ||
			*got.Remaining <= 0 || *got.Remaining > 60 || len(got.Candidates) != 1 || got.Leader.Since == nil || time.Since(got.At).Abs() > time.Hour {
			t.Errorf("%s: got status %+v with leader %+v, want first leading with a 60s TTL and one follower", name, got, got.Leader)
		}
	}

	first.signal(syscall.SIGTERM)
	second.awaitLog("leading")

	expectOutput(0, "history", "TERM, END REASON, so far, stopped, first, second")
	got := askFor[report.History](t, server.URL(), 0, "history", "--key", "nightly")
	if len(got.Terms) != 2 {
		t.Fatalf("got %d terms, want 2: %+v", len(got.Terms), got.Terms)
	}
	latest, earlier := got.Terms[0], got.Terms[1]
	if latest.ID != "second" || latest.Ended != nil || latest.Reason != "" || latest.Vacancy == nil || *latest.Vacancy < 0 {
		t.Errorf("got latest term %+v, want an open term of second with a vacancy before it", latest)
	}
	if earlier.ID != "first" || earlier.Ended == nil || earlier.Duration == nil || earlier.Reason != "stopped" || earlier.Term >= latest.Term {
		t.Errorf("got earlier term %+v, want a term of first that ended as stopped", earlier)
	}
	one := askFor[report.History](t, server.URL(), 0, "history", "--key", "nightly", "-n", "1")
	if len(one.Terms) != 1 || one.Terms[0].ID != "second" || one.Terms[0].Vacancy == nil {
		t.Errorf("with -n 1: got %+v, want only the term of second, with its vacancy", one)
	}
}

func TestHistoryLimitsAdminRequests(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	store := redisstore.New(server.Client(t))
	for range 12 {
		_, err := store.Administer(t.Context(), "nightly", contract.AdminRequest{Kind: contract.RequestPause, By: "alice"})
		must.Succeed(t, err)
		_, err = store.Administer(t.Context(), "nightly", contract.AdminRequest{Kind: contract.RequestResume, By: "alice"})
		must.Succeed(t, err)
	}
	if got := askFor[report.History](t, server.URL(), 0, "history", "--key", "nightly", "-n", "1").AdminRequests; len(got) != 9 {
		t.Errorf("with -n 1: got %d admin requests, want the last 9", len(got))
	}

	for range 5 {
		startRun(t, server.URL(), "--key", "nightly", "--", "true").expectStatus(0)
	}
	if got := askFor[report.History](t, server.URL(), 0, "history", "--key", "nightly", "-n", "1").AdminRequests; len(got) != 0 {
		t.Errorf("five terms later: got %d admin requests, want none", len(got))
	}
}

func TestStatusReportsAQuarantine(t *testing.T) {
	t.Parallel()
	server := redistest.StartMini(t) // a new server, which may have lost a lease
	startRun(t, server.URL(), append([]string{"--ttl", "1h"}, readLineCommand...)...).awaitLog("waiting for any previous lease to expire")

	got := askFor[report.Status](t, server.URL(), exit.NoLeader, "status")

	if got.State != "quarantined" || got.Leader != nil || got.Remaining == nil || *got.Remaining < 60 {
		t.Errorf("got %+v, want no leader and a quarantine with at least 60s remaining", got)
	}
	expectIn(t, ask(t, server.URL(), exit.NoLeader, "status"), "quarantine ends")
}

func TestStatusOfALockWithoutExpiry(t *testing.T) {
	t.Parallel()
	server := redisWithoutQuarantine(t)
	must.Succeed(t, server.Client(t).Set(t.Context(), leaderelection.DefaultRedisKeyName, "\x1b[31mforeign", 0).Err())
	text := ask(t, server.URL(), 0, "status")
	if !strings.Contains(text, "never: the lock has no expiry") || strings.Contains(text, "\x1b") {
		t.Errorf("got %q, want a lock without expiry and no escape sequences", text)
	}
}

// The reason "stopped" would make an operator look for whoever stopped the command.
func TestHistoryShowsHowACommandExited(t *testing.T) {
	t.Parallel()
	for script, want := range map[string][2]string{"exit 0": {"finished", ""}, "exit 3": {"failed", "exit status 3"}} {
		server := redisWithoutQuarantine(t)
		startRun(t, server.URL(), "--ttl", "1m", "--heartbeat", "20s", "--", "sh", "-c", script).status()
		got := askFor[report.History](t, server.URL(), 0, "history")
		if len(got.Terms) != 1 || [2]string{got.Terms[0].Reason, got.Terms[0].Detail} != want {
			t.Errorf("%s: got terms %+v, want one with the reason and detail %q", script, got.Terms, want)
		}
	}
}

// createPausedElections creates a paused election for each name.
func createPausedElections(t *testing.T, client redis.UniversalClient, names ...string) {
	t.Helper()
	for _, name := range names {
		operator := leaderelection.Operator{Store: redisstore.New(client), Key: name, Name: "alice"}
		_, err := operator.Pause(t.Context(), leaderelection.UntilResume, false)
		must.Succeed(t, err)
	}
}

// Redis also has unrelated keys. An election that the user cannot read gets a short row in the
// table and an explanation below it.
func TestListShowsEveryElection(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	expectIn(t, ask(t, server.URL(), 0, "list"), "no elections")
	client := server.Client(t)
	pipe := client.Pipeline()
	for i := range 5000 { // more than one SCAN returns
		pipe.Set(t.Context(), fmt.Sprint("somebody's:", i), "", 0)
	}
	pipe.HSet(t.Context(), "{nothing}:record", "no", "string")
	pipe.Set(t.Context(), "{user:1}:record", "named like ours", 0)
	_, err := pipe.Exec(t.Context())
	must.Succeed(t, err)
	createPausedElections(t, client, "a}b", "foreign", "nightly", "{jobs}:lock", "{tag}")
	must.Succeed(t, client.Set(t.Context(), "{foreign}:record", "overwritten", 0).Err())

	all := askFor[map[string][]map[string]any](t, server.URL(), 0, "list")["elections"]
	names := make([]string, 0, len(all))
	for _, each := range all {
		names = append(names, each["election"].(string))
		_, failed := each["error"]
		_, at := each["at"]
		if readable := each["election"] != "foreign"; failed == readable || at != readable || (each["state"] == "paused") != readable {
			t.Errorf("got %v, want an error for foreign, and a time and the state paused for the others", each)
		}
	}
	if want := []string{"a}b", "foreign", "nightly", "{jobs}:lock", "{tag}"}; !slices.Equal(names, want) {
		t.Errorf("found %q, want %q", names, want)
	}

	server.PermitUser("operator", "on", ">pw", "&*", "+@all", "~nightly", "~{nightly}:*", "~foreign", "~{foreign}:*", "~{user:*")
	text := ask(t, "redis://operator:pw@"+server.Addr(), 0, "list")
	table, below, _ := strings.Cut(text, "\n\n")
	for line := range strings.Lines(table) {
		if len(line) > 100 {
			t.Errorf("line has %d columns, want at most 100: %q", len(line), line)
		}
	}
	if strings.Count(table, "PERMISSION DENIED") != 3 || strings.Count(table, "CANNOT BE READ") != 1 {
		t.Errorf("want 3 elections marked as denied and 1 as unreadable, got:\n%s", table)
	}
	if strings.Count(below, "permission denied: ") != 1 || strings.Count(below, "cannot be read: ") != 1 ||
		!strings.Contains(below, "ACL SETUSER") || !strings.Contains(below, "does not hold the record") || strings.Contains(below, "leaderelection: ") {
		t.Errorf("want each of the two errors explained once below the table, got:\n%s", below)
	}

	// This user cannot load the script, which a restart has removed.
	server.PermitUser("viewer", "on", ">pw", "&*", "~*", "+@all", "-eval", "-script")
	must.Succeed(t, client.ScriptFlush(t.Context()).Err())
	denied := callOn("redis://viewer:pw@"+server.Addr(), "list")
	if denied.status != exit.Failed || !strings.Contains(denied.stdout, "PERMISSION DENIED") {
		t.Errorf("got %+v, want the denied elections and status %d", denied, exit.Failed)
	}
}

// An election's name appears in its errors, and must not affect how leader classifies them.
func TestNamesThatLookLikeMessages(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	names := []string{"invoices", "sync-permissions", "LockTTL", "connection refused"}
	createPausedElections(t, server.Client(t), names...)
	for _, name := range names {
		must.Succeed(t, server.Client(t).Set(t.Context(), "{"+name+"}:record", "not a record", 0).Err())
		if got := callOn(server.URL(), "status", "--key", name); !strings.Contains(got.stderr, "{"+name+"}") || strings.Count(got.stderr, "\n") != 1 {
			t.Errorf("status of %q: got %q, want one line with that name", name, got.stderr)
		}
	}
	if table := ask(t, server.URL(), 0, "list"); strings.Count(table, "CANNOT BE READ") != len(names) {
		t.Errorf("want each election to be shown as unreadable, got\n%s", table)
	}
	expectIn(t, callOn(redisWithoutQuarantine(t).URL(), "step-down", "--key", "LockTTL").stderr, "--key LockTTL")
}
