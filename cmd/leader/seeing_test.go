//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/redis/go-redis/v9"
	"sigs.k8s.io/yaml"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/redisstore"
)

// ask runs a command that answers and ends, and returns what it prints.
func ask(t *testing.T, url string, want int, args ...string) string {
	t.Helper()
	if strings.HasPrefix(url, "redis://") {
		url += "?read_timeout=20s" // a question has less, and go-redis would give its first connection 3 s
	}
	got := callOn(url, args...)
	if got.status != want {
		t.Errorf("%v: exit status %d, want %d: %s", args, got.status, want, got.stderr)
	}
	return got.stdout
}

// askFor asks for the answer in JSON.
func askFor[T any](t *testing.T, url string, want int, args ...string) T {
	t.Helper()
	return decode[T](t, ask(t, url, want, append(args, "-o", "json")...), json.Unmarshal)
}

func decode[T any](t *testing.T, text string, by func([]byte, any) error) (value T) {
	t.Helper()
	if err := by([]byte(text), &value); err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return value
}

// reader ends with its standard input.
var reader = []string{"--", "sh", "-c", "read line"}

func TestStatusAndHistoryOfAHandover(t *testing.T) {
	t.Parallel()
	server := settledRedis(t)
	see := func(want int, command, words string) {
		t.Helper()
		text := ask(t, server.URL(), want, strings.Fields(command+" --key nightly")...)
		expectIn(t, text, strings.Split(words, ", ")...)
	}
	see(statusNobody, "status", "there is no election of this name")
	see(0, "history", "no term")
	first := startCandidate(t, server.URL(), "first", "--address", "http://10.0.0.7:8080")
	first.awaitLog("leading")
	second := startCandidate(t, server.URL(), "second")
	second.awaitFollowing()

	see(0, "status", "election, nightly, leader, first, http://10.0.0.7:8080, term, since, ago), last heartbeat, lease ends, (in , candidates, second")
	for name, by := range map[string]func([]byte, any) error{
		"json": json.Unmarshal,
		"yaml": func(text []byte, value any) error { return yaml.Unmarshal(text, value) },
	} {
		got := decode[status](t, ask(t, server.URL(), 0, "status", "--key", "nightly", "--output", name), by)
		if got.Election != "nightly" || got.State != "led" || got.Leader == nil || got.Leader.ID != "first" || got.Leader.Term != got.Term || got.TTL != 60 ||
			*got.Remaining <= 0 || *got.Remaining > 60 || len(got.Candidates) != 1 || got.Leader.Since == nil || time.Since(got.At).Abs() > time.Hour {
			t.Errorf("%s: %+v, the leader %+v", name, got, got.Leader)
		}
	}

	first.signal(syscall.SIGTERM)
	second.awaitLog("leading")

	see(0, "history", "TERM, ENDED BY, so far, stopped, first, second")
	got := askFor[history](t, server.URL(), 0, "history", "--key", "nightly")
	if len(got.Terms) != 2 {
		t.Fatalf("%d terms: %+v", len(got.Terms), got.Terms)
	}
	latest, earlier := got.Terms[0], got.Terms[1]
	if latest.ID != "second" || latest.Ended != nil || latest.Reason != "" || latest.Vacancy == nil || *latest.Vacancy < 0 {
		t.Errorf("the latest: %+v", latest)
	}
	if earlier.ID != "first" || earlier.Ended == nil || earlier.Duration == nil || earlier.Reason != "stopped" || earlier.Term >= latest.Term {
		t.Errorf("the one before: %+v", earlier)
	}
	one := askFor[history](t, server.URL(), 0, "history", "--key", "nightly", "-n", "1")
	if len(one.Terms) != 1 || one.Terms[0].ID != "second" || one.Terms[0].Vacancy == nil {
		t.Errorf("of one term: %+v", one)
	}
}

// tableOf is what people read.
func tableOf(t *testing.T, table func(*tabwriter.Writer)) string {
	t.Helper()
	var text strings.Builder
	must.Succeed(t, asTable.write(&text, nil, table))
	return strings.Join(strings.Fields(text.String()), " ")
}

func TestHistoryIsUnsureOfTheVacancyAfterAnExpiry(t *testing.T) {
	now := time.Unix(1e9, 0)
	found := contract.Inspection{State: contract.State{Now: now}, Terms: []contract.TermRecord{
		{Began: now},
		{Ended: now.Add(-2 * time.Second), End: contract.End{Reason: contract.ReasonExpired}},
	}}
	expectIn(t, tableOf(t, historyOf("nightly", found).table), "2.0s or more")
	found.TTL = 30 * time.Second
	expectIn(t, tableOf(t, historyOf("nightly", found).table), "2.0s to 32.0s")
}

func TestStatusTellsTheLeadersProgram(t *testing.T) {
	for want, leader := range map[string]contract.Leader{
		"program billing v1.2.3":           {Term: 7, About: contract.About{Program: "billing v1.2.3"}},
		"program one with an old release":  {Term: 7},
		"program one without this library": {},
	} {
		expectIn(t, tableOf(t, statusOf("nightly", contract.Inspection{State: contract.State{Leader: &leader}}).table), want)
	}
}

// Else people ask why none of them leads.
func TestStatusWithoutALeaderWarnsOfCandidatesThatHaveEnded(t *testing.T) {
	const warning = "those that have just ended"
	found := contract.Inspection{Present: []contract.Presence{{ID: "b"}}}
	expectIn(t, tableOf(t, statusOf("nightly", found).table), warning)
	found.Leader = &contract.Leader{}
	if text := tableOf(t, statusOf("nightly", found).table); strings.Contains(text, warning) {
		t.Error(text)
	}
}

func TestStatusTellsOfAQuarantine(t *testing.T) {
	t.Parallel()
	server := redistest.StartMini(t) // has only just started, and may have forgotten a lease
	run(t, server.URL(), append([]string{"--ttl", "1h"}, reader...)...).awaitLog("in case an old leader still runs")

	got := askFor[status](t, server.URL(), statusNobody, "status")

	if got.State != "quarantined" || got.Leader != nil || got.Remaining == nil || *got.Remaining < 60 {
		t.Errorf("%+v", got)
	}
	expectIn(t, ask(t, server.URL(), statusNobody, "status"), "quarantine ends")
}

func TestStatusOfALockThatHasNoEnd(t *testing.T) {
	t.Parallel()
	server := settledRedis(t)
	must.Succeed(t, server.Client(t).Set(t.Context(), leaderelection.DefaultRedisKeyName, "\x1b[31mforeign", 0).Err())
	text := ask(t, server.URL(), 0, "status")
	if !strings.Contains(text, "never: the lock has no expiry") || strings.Contains(text, "\x1b") {
		t.Errorf("%q", text)
	}
}

// At night, "stopped" would send people looking for who stopped it.
func TestCommandThatHasEndedIsShownAsFinished(t *testing.T) {
	t.Parallel()
	server := settledRedis(t)
	run(t, server.URL(), "--ttl", "1m", "--heartbeat", "20s", "--", "sh", "-c", "exit 3").status()
	got := askFor[history](t, server.URL(), 0, "history")
	if len(got.Terms) != 1 || got.Terms[0].Reason != "finished" {
		t.Errorf("%+v", got.Terms)
	}
}

// A leader has crashed, and nobody was there for hours. They count from the end of its lease.
func TestHistoryHasTheHoursAfterAnExpiry(t *testing.T) {
	at := func(s int64) time.Time { return time.Unix(s, 0) }
	h := historyOf("nightly", contract.Inspection{State: contract.State{TTL: time.Minute}, Terms: []contract.TermRecord{
		{Term: 3, Began: at(18_030)},
		{Term: 2, Began: at(12), Ended: at(30), End: contract.End{Reason: "expired"}},
		{Term: 1, Began: at(5), Ended: at(10), End: contract.End{Reason: "stopped"}},
	}})
	if v := h.Terms[0].Vacancy; v == nil || *v != 18_000 {
		t.Errorf("after an expiry: %v, want 18000 seconds", v)
	}
	if v := h.Terms[1].Vacancy; v == nil || *v != 2 {
		t.Errorf("after a stop: %v, want 2 seconds", v)
	}
	var text strings.Builder
	must.Succeed(t, asTable.write(&text, h, h.table))
	if !strings.Contains(text.String(), "5h00m to 5h01m\n") || strings.Contains(text.String(), "2.0s to") {
		t.Errorf("the table:\n%s", text.String())
	}
}

func TestWhatALaterVersionHasWrittenIsShownUnderItsOwnName(t *testing.T) {
	found := contract.Inspection{
		Terms:  []contract.TermRecord{{Term: 1}},
		Orders: []contract.OrderRecord{{Order: contract.Order{Kind: -1, By: "alice"}, Name: "freeze", At: time.Unix(5, 0)}},
	}
	h := historyOf("nightly", found)
	var text strings.Builder
	if err := asTable.write(&text, h, h.table); err != nil || !regexp.MustCompile(`(?m)^freeze +alice `).MatchString(text.String()) {
		t.Errorf("history: %v\n%s", err, text.String())
	}
	if h.Orders[0].Kind != "freeze" {
		t.Errorf("history in JSON: %+v", h.Orders)
	}
	before := sight{status: status{State: "vacant"}}
	now := sight{status: before.status, history: h}
	if lines := newsSince(before, now, false); !slices.Equal(lines, []string{"freeze, by alice"}) {
		t.Errorf("watch: %q", lines)
	}
	if lines := newsSince(now, now, false); len(lines) > 0 {
		t.Errorf("watch tells it again: %q", lines)
	}
}

// keep has a Redis keep the records of some elections.
func keep(t *testing.T, client redis.UniversalClient, names ...string) {
	t.Helper()
	for _, name := range names {
		operator := leaderelection.Operator{Store: redisstore.New(client), Key: name, Name: "alice"}
		_, err := operator.Pause(t.Context(), leaderelection.UntilResume, false)
		must.Succeed(t, err)
	}
}

// Redis has other keys, too. An election that this user may not read is a short line in the table, and a word below it.
func TestListShowsEveryElection(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	expectIn(t, ask(t, server.URL(), 0, "list"), "no election")
	client := server.Client(t)
	pipe := client.Pipeline()
	for i := range 5000 { // several times what one SCAN looks at
		pipe.Set(t.Context(), fmt.Sprint("somebody's:", i), "", 0)
	}
	pipe.HSet(t.Context(), "{nothing}:record", "no", "string")
	pipe.Set(t.Context(), "{foreign}:record", "named like ours", 0)
	_, err := pipe.Exec(t.Context())
	must.Succeed(t, err)
	keep(t, client, "a}b", "nightly", "{jobs}:lock", "{tag}")

	all := askFor[map[string][]map[string]any](t, server.URL(), 0, "list")["elections"]
	names := make([]string, 0, len(all))
	for _, each := range all {
		names = append(names, each["election"].(string))
		_, failed := each["error"]
		_, at := each["at"]
		if readable := each["election"] != "foreign"; failed == readable || at != readable || (each["state"] == "paused") != readable {
			t.Errorf("%v", each)
		}
	}
	if want := []string{"a}b", "foreign", "nightly", "{jobs}:lock", "{tag}"}; !slices.Equal(names, want) {
		t.Errorf("found %q, want %q", names, want)
	}

	server.PermitUser("operator", "on", ">pw", "&*", "+@all", "~nightly", "~{nightly}:*", "~foreign", "~{foreign}:*")
	text := ask(t, "redis://operator:pw@"+server.Addr(), 0, "list")
	table, below, _ := strings.Cut(text, "\n\n")
	for line := range strings.Lines(table) {
		if len(line) > 80 {
			t.Errorf("%d columns: %q", len(line), line)
		}
	}
	if strings.Count(table, "? (no permission)") != 3 || strings.Count(table, "? (cannot be read)") != 1 {
		t.Errorf("the table does not say which can't be read:\n%s", table)
	}
	if strings.Count(below, "no permission: ") != 1 || strings.Count(below, "cannot be read: ") != 1 ||
		!strings.Contains(below, "ACL SETUSER") || !strings.Contains(below, "does not hold the record") || strings.Contains(below, "leaderelection: ") {
		t.Errorf("below the table:\n%s", below)
	}
}

// A migration for each release must not hide who leads, nor a job that nobody runs any more.
func TestJobsThatAreDoneComeBelowTheOthers(t *testing.T) {
	now := time.Unix(1e9, 0)
	job := func(name string, ago, per time.Duration, failed bool) status {
		run := contract.Run{Began: now.Add(-ago), Ended: now.Add(-ago), Failed: failed}
		return statusOf(name, contract.Inspection{
			State: contract.State{Now: now, Run: &run},
			Terms: []contract.TermRecord{{}, {End: contract.End{Done: &contract.Outcome{Per: per}}}}, // the latest was stopped
		})
	}
	const day = 24 * time.Hour
	busy := job("busy", day, day/2, false)
	busy.Leader = &leader{ID: "vm-1"}
	all := list{Elections: []status{
		busy, job("failed", day, day/2, true), job("migrate-v1", 300*day, 365*day, false), job("migrate-v2", 200*day, 365*day, false),
		job("nightly", day, day/2, false), job("removed", 2*day, day/2, false), statusOf("worker", contract.Inspection{}),
	}}
	var text strings.Builder
	must.Succeed(t, asTable.write(&text, all, all.table))
	var names []string
	for line := range strings.Lines(text.String()) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		names = append(names, name)
	}
	if want := strings.Split("ELECTION busy failed removed worker  DONE nightly migrate-v2 migrate-v1", " "); !slices.Equal(names, want) {
		t.Errorf("%q, want %q:\n%s", names, want, text.String())
	}
	if strings.Count(text.String(), "overdue") != 1 {
		t.Errorf("not one job is overdue:\n%s", text.String())
	}
}
