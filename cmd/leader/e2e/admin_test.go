//go:build unix

package e2e

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/testenv"
)

// startCandidate starts a candidate in the election "nightly". Its command exits when standard
// input is closed.
func startCandidate(t *testing.T, url, id string, flags ...string) *process {
	t.Helper()
	return startRun(t, url, slices.Concat([]string{"--key", "nightly", "--ttl", "1m", "--id", id}, flags, readLineCommand)...)
}

// candidates starts one candidate per ID and waits until the first leads and the others follow.
func candidates(t *testing.T, url string, ids ...string) []*process {
	t.Helper()
	all := make([]*process, 0, len(ids))
	for i, id := range ids {
		one := startCandidate(t, url, id, "--retry", "500ms")
		if i == 0 {
			one.awaitLog("leading")
		} else {
			one.awaitFollowing()
		}
		all = append(all, one)
	}
	return all
}

func TestStepDownReportsTheNewLeader(t *testing.T) {
	t.Parallel()
	server := redisWithoutQuarantine(t)
	all := candidates(t, server.URL(), "first", "second", "third")

	got := askFor[report.Handover](t, server.URL(), 0, "step-down", "--key", "nightly", "--to", "third", "--by", "alice")
	if got.From.ID != "first" || got.To.Term <= got.From.Term || got.Leaderless == nil || *got.Leaderless < 0 {
		t.Errorf("got %+v, want a handover from first to a later term, with the time without a leader", got)
	}
	all[0].awaitLog("at the request of alice")
	expectIn(t, ask(t, server.URL(), 0, "step-down", "--key", "nightly", "--to", got.To.ID), got.To.ID+" is already the leader")
	if text := ask(t, server.URL(), 0, "step-down", "--key", "nightly"); !regexp.MustCompile(`(?s)stepped down +` + got.To.ID + ` .*new leader .*no leader `).MatchString(text) {
		t.Errorf("step-down printed\n%s\nwant the old leader, the new leader and the time without a leader", text)
	}
	expectIn(t, ask(t, server.URL(), 0, "history", "--key", "nightly"), "stepped down, by alice", "in favor of third")
	h := askFor[report.History](t, server.URL(), 0, "history", "--key", "nightly")
	if len(h.AdminRequests) != 2 || h.AdminRequests[1].By != "alice" || h.AdminRequests[1].Kind != "step-down" || h.AdminRequests[1].To != "third" || h.AdminRequests[1].Term != got.From.Term {
		t.Errorf("got admin requests %+v, want 2, the second a step-down by alice to third", h.AdminRequests)
	}
}

func TestStepDownNamesASuccessorThatDidNotTakeOver(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	candidates(t, url, "first", "frozen")[1].signal(syscall.SIGSTOP)
	got := callOn(url, "step-down", "--key", "nightly", "--to", "frozen")
	if got.status != 0 || !strings.Contains(got.stderr, "frozen, did not take over") {
		t.Errorf("got %+v, want status 0 and a message about the frozen successor", got)
	}
}

// Exit status 124 means that the command timed out but the request is still in effect.
func TestAdminRequestsThatFail(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	const escapes = "e\x1b]0;owned\avil" // escape sequences in names must not reach the terminal
	expect := func(status int, want string, args ...string) {
		t.Helper()
		got := callOn(server.URL(), append(args, "--key", "nightly")...)
		if got.status != status || !strings.Contains(got.stderr, want) || strings.Contains(got.stderr, "\x1b") {
			t.Errorf("%v: got status %d and stderr %q, want %d and %q without escape sequences", args, got.status, got.stderr, status, want)
		}
	}
	expect(exit.Failed, "leader list", "pause") // the election does not exist yet
	expect(exit.NoLeader, "election nightly has no leader; run leader status --store … --key nightly", "step-down")
	leader := startRun(t, server.URL(), "--key", "nightly", "--ttl", "1m", "--id", "stubborn", "--grace", "1h", "--", "sh", "-c", `trap "" TERM; echo ready; while :; do sleep 0.1; done`)
	defer leader.terminate()
	leader.awaitOutput("ready")
	expect(exit.Failed, "no follower is listed", "step-down", "--to", "nobody")
	startCandidate(t, server.URL(), "second").awaitFollowing()

	expect(exit.Failed, `"nobody" is not on the member list`, "step-down", "--to", "nobody")
	expect(exit.Failed, "the candidates are second", "step-down", "--to", "nobody")
	expect(exit.Failed, "greater than zero", "step-down", "--timeout", "0")
	var steppingDown sync.WaitGroup
	steppingDown.Go(func() {
		expect(exit.TimedOut, "stubborn was asked to step down", "step-down", "--timeout", "5s")
	})
	await(t, "the status to show the request", func() bool {
		return strings.Contains(ask(t, server.URL(), 0, "status", "--key", "nightly"), "requested by")
	})
	expect(exit.TimedOut, "stubborn", "pause", "--timeout", "5s", "--by", escapes)
	steppingDown.Wait()
	expect(exit.Failed, "paused by", "step-down")
}

func TestPauseAndResume(t *testing.T) {
	t.Parallel()
	server := redisWithoutQuarantine(t)
	all := candidates(t, server.URL(), "first", "second")
	expectIn(t, ask(t, server.URL(), 0, "pause", "--key", "nightly", "--keep-leader", "--by", "alice"), "first", "by alice")

	got := askFor[report.Status](t, server.URL(), 0, "pause", "--key", "nightly", "--by", "alice")
	if got.State != "paused" || got.Leader != nil || got.Pause == nil || got.Pause.By != "alice" || got.Pause.Until != nil || got.Remaining != nil {
		t.Errorf("got %+v with pause %+v, want no leader and an indefinite pause by alice", got, got.Pause)
	}
	all[0].awaitLog("at the request of alice")
	all[1].awaitLog("election is paused")
	expectIn(t, ask(t, server.URL(), exit.NoLeader, "status", "--key", "nightly"), "leader resume --store … --key nightly")

	if text := ask(t, server.URL(), 0, "resume", "--key", "nightly"); !strings.Contains(text, "first") && !strings.Contains(text, "second") {
		t.Errorf("resume printed\n%s\nwant first or second as the leader", text)
	}
	if again := callOn(server.URL(), "resume", "--key", "nightly"); again.status != 0 || !strings.Contains(again.stderr, "was not paused") {
		t.Errorf("a second resume: got %+v, want status 0 and \"was not paused\"", again)
	}
	got = askFor[report.Status](t, server.URL(), 0, "pause", "--key", "nightly", "--for", "2h")
	if got.Pause == nil || got.Pause.Until == nil || got.Pause.Until.Sub(got.Pause.Since) != 2*time.Hour {
		t.Errorf("got pause %+v, want one that lasts two hours", got.Pause)
	}
}

func TestShorterPauseStopsTheLeaderAndNamesThePauseThatStays(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	leader := candidates(t, url, "first")[0]
	pause := func(args ...string) (stderr string) {
		t.Helper()
		got := callOn(url, append([]string{"pause", "--key", "nightly"}, args...)...)
		if got.status != 0 {
			t.Fatalf("leader pause %v: got %+v, want status 0", args, got)
		}
		return got.stderr
	}
	said := pause("--keep-leader", "--by", "bob", "--for", "1h") + pause("--keep-leader", "--by", "alice")
	if strings.Contains(said, "stays") {
		t.Errorf("a first pause and a longer one printed %q, want no pause that stays", said)
	}
	expectIn(t, said, `Your pause has replaced the pause of nightly (by "bob", until 20`)

	expectIn(t, pause("--by", "bob", "--for", "1ms"), `The earlier pause of nightly stays: by "alice", until it is resumed.`)
	leader.awaitLog("at the request of bob")
	expectIn(t, ask(t, url, exit.NoLeader, "status", "--key", "nightly"), "by alice", "until it is resumed")
}

func TestPriorityOfCandidates(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	all := candidates(t, server.URL(), "first", "second")
	startCandidate(t, server.URL(), "preferred", "--priority", "5").awaitFollowing()
	expectIn(t, ask(t, server.URL(), 0, "status", "--key", "nightly"), "preferred (priority 5)")
	startCandidate(t, server.URL(), "above", "--ttl", "3s", "--priority", "6", "--preempt").awaitLog("leading")
	all[0].awaitLog("at the request of above")
}

// If a pause expires before the leader has stopped, the command succeeds once another candidate
// leads.
func TestPauseThatIsShorterThanTheLeadersGrace(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	startRun(t, server.URL(), "--key", "nightly", "--ttl", "1m", "--id", "slow", "--", "sh", "-c", `trap "sleep 2; exit" TERM; echo ready; while :; do sleep 0.1; done`).awaitOutput("ready")
	startCandidate(t, server.URL(), "second").awaitFollowing()
	ask(t, server.URL(), 0, "pause", "--key", "nightly", "--for", "1s", "--timeout", "1m")
}

func TestForgetRemovesUnusedElections(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	startRun(t, url, "--key", "gone", "--", "true").expectStatus(0)
	once(t, url, "--per", "1h", "--", "true").expectStatus(0)
	startRun(t, url, append([]string{"--key", "busy", "--id", "worker"}, readLineCommand...)...).awaitLog("leading")

	lines := strings.Split(ask(t, url, exit.Failed, "forget", "--key", "busy", "--key", "invoices", "gone", "never"), "\n")
	for n, want := range []string{"busy was not removed: ", "invoices was not removed: its job last ran on ", "gone was removed with its history", "never: no such election", ""} {
		if n >= len(lines) || !strings.HasPrefix(lines[n], want) {
			t.Errorf("want a line that starts with %q, got:\n%s", want, strings.Join(lines, "\n"))
		}
	}
	expectIn(t, lines[0], "worker") // names the instance that uses the election
	if left := askFor[report.List](t, url, 0, "list").Elections; len(left) != 2 {
		t.Errorf("got elections %+v after forget, want 2", left)
	}

	// Forgetting a job warns that it will run again, and it does.
	expectIn(t, ask(t, url, 0, "forget", "--yes", "--key", "invoices"), "will run again the next time it is started")
	expectDone(t, url, false)
}

func TestResumeReportsThatItClearedTheFailedHosts(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := "file://" + t.TempDir()
	for _, pauses := range []bool{false, true} {
		for range 2 {
			start(t, nil, "once", "--store", url, "--key", "nightly", "--per", "1h", "--retry-failed", "--", "false").status()
		}
		if pauses {
			callOn(url, "pause", "--key", "nightly")
		}
		got := callOn(url, "resume", "--key", "nightly")
		wasPaused := !strings.Contains(got.stderr, "was not paused")
		if wasPaused != pauses || !strings.Contains(got.stderr, "cleared the list of hosts that go last") {
			t.Errorf("paused: %t: got %+v, want a report of the cleared list", pauses, got)
		}
	}
	if got := callOn(url, "resume", "--key", "nightly"); strings.Contains(got.stderr, "cleared") {
		t.Errorf("got %+v, want no mention of an empty list", got)
	}
}
