package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/instance"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The commands and their --after commands append to one journal, which shows the order of events.
const (
	// setUpScript ignores SIGTERM, as does its child in a new session. It exits when it reads a
	// line.
	setUpScript = `trap '' TERM; setsid sleep 600 & echo $$ $! >pids; echo $LEADER_TERM >term; echo up $LEADER_ID >>journal; read line; exit 3`
	// tearDownScript is slow enough that a leader that starts too early would show in the journal.
	tearDownScript = `for p in $(cat pids); do kill -0 $p 2>/dev/null && echo alive >>journal; done
		[ $LEADER_TERM = $(cat term) ] || echo another term >>journal; sleep 0.2; echo down $LEADER_ID >>journal`
	// awaitGoScript blocks until the test creates the file "go". It runs before tearDownScript.
	awaitGoScript = `echo begun >>journal; until [ -e go ]; do sleep 0.01; done; `

	handedOver = "up first, down first, up second"
)

// longLease sets a TTL longer than any test, so that a new leader cannot result from an expired
// lease.
var longLease = []string{"--ttl", "5m", "--grace", "100ms"}

// afterPair is a pair of instances with --after, of which the first leads.
type afterPair struct {
	instancePair
	t      *testing.T
	server *redistest.Mini
	clock  wallClock
}

func twoWithAfter(t *testing.T, after string, flags ...string) *afterPair {
	t.Helper()
	u := &afterPair{t: t, server: redisWithoutQuarantine(t), clock: newWallClock(t)}
	u.url, u.link, u.dir = u.server.URL(), servertest.NewProxy(t, u.server.Addr()), t.TempDir()
	args := func(id, after, command string) []string {
		cd := "cd '" + u.dir + "' || exit; "
		return slices.Concat([]string{"run", "--key", "address", "--id", id, "--after", cd + after}, flags, []string{"--", "sh", "-c", cd + command})
	}
	u.leader = u.clock.start(t, "redis://"+u.link.Addr(), args("first", after, setUpScript)...)
	u.await("up first")
	u.follower = startOn(t, u.url, args("second", "true", "echo up second >>journal; read line")...)
	u.follower.awaitFollowing()
	return u
}

func (p *afterPair) journal() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "journal"))
	return strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", ", ")
}

// await waits for an entry and returns the journal up to and including it.
func (p *afterPair) await(entry string) string {
	p.t.Helper()
	await(p.t, entry, func() bool { return strings.Contains(p.journal(), entry) })
	before, _, _ := strings.Cut(p.journal(), entry)
	return before + entry
}

func (p *afterPair) expect(want string) {
	p.t.Helper()
	if got := p.await("up second"); got != want {
		p.t.Errorf("got journal %q, want %q", got, want)
	}
}

func (p *afterPair) stop() { p.leader.signal(syscall.SIGTERM) }

func (p *afterPair) killLeader() { p.leader.signal(syscall.SIGKILL) }

func (p *afterPair) killGuardian() { kill(p.t, guardianOf(p.t, p.leader), syscall.SIGKILL) }

func TestF46AfterRunsBeforeTheLeaseIsReleased(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*afterPair){
		"the command exits":  func(u *afterPair) { _ = u.leader.stdin.Close(); u.leader.expectStatus(3) },
		"stop":               func(u *afterPair) { u.stop(); u.leader.expectStatus(128 + 9) },
		"step-down":          func(u *afterPair) { callOn(u.url, "step-down", "--key", "address") },
		"leader is killed":   (*afterPair).killLeader,
		"guardian is killed": func(u *afterPair) { u.killGuardian(); u.leader.awaitLog("--after succeeded"); u.stop() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := twoWithAfter(t, tearDownScript, longLease...)
			end(u)
			// The first instance may win another term after its guardian's death.
			if got := u.await("up second"); got != handedOver && (name != "guardian is killed" || got != "up first, down first, "+handedOver) {
				t.Errorf("got journal %q, want %q", got, handedOver)
			}
		})
	}
}

func TestF46AfterRunsBeforeTheLeaseEnds(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, end := range map[string]func(*afterPair){
		"cut off":            func(u *afterPair) { u.link.BlackHole() },
		"while it drains":    func(u *afterPair) { u.link.BlackHole(); u.stop() },
		"leader is frozen":   func(u *afterPair) { u.leader.signal(syscall.SIGSTOP) },
		"guardian is frozen": func(u *afterPair) { kill(u.t, guardianOf(u.t, u.leader), syscall.SIGSTOP); u.link.BlackHole() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got string
			retryIfStalled(func() bool {
				u := twoWithAfter(t, tearDownScript, "--ttl", "10s", "--grace", "1m", "--after-timeout", "2.5s")
				end(u)
				got = u.await("up second")
				return got == handedOver
			})
			if got != handedOver {
				t.Errorf("got journal %q, want %q", got, handedOver)
			}
		})
	}
}

func TestF46AfterFinishesDespiteSignalsAndCrashes(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct {
		fault func(*afterPair)
		begun string
	}{
		"more signals": {func(u *afterPair) {
			time.Sleep(2 * instance.DuplicateSignalWindow)
			u.stop()
			u.leader.signal(syscall.SIGHUP)
			time.Sleep(2 * instance.DuplicateSignalWindow)
		}, "begun"},
		"leader is killed":                    {(*afterPair).killLeader, "begun"},
		"its guardian is killed":              {func(u *afterPair) { u.killGuardian(); u.await("begun, begun") }, "begun, begun"},
		"guardian and then leader are killed": {func(u *afterPair) { u.killGuardian(); u.await("begun, begun"); u.killLeader() }, "begun, begun"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The child of an interrupted --after must be dead, too.
			u := twoWithAfter(t, `cat child >>pids; setsid sh -c 'until [ -e go ]; do sleep 0.01; done; sleep 0.5' & echo $! >child; `+awaitGoScript+tearDownScript, longLease...)
			u.stop()
			u.await("begun")
			test.fault(u)
			write(t, u.dir, "go", "", 0o600)
			u.expect("up first, " + test.begun + ", down first, up second")
		})
	}
}

func TestF46NextLeaderWaitsOutTheLeaseIfAfterFails(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, test := range map[string]struct {
		after string
		end   func(*afterPair)
		why   string
	}{
		"it fails":         {"exit 2", (*afterPair).stop, "exit status 2"},
		"leader is killed": {"exit 2", (*afterPair).killLeader, "exit status 2"},
		"it hangs":         {"trap '' TERM; echo $$ >child; exec sleep 600", (*afterPair).stop, "killed with all its child processes after 4s"},
		"its child hangs":  {"setsid sleep 600 & echo $! >child", (*afterPair).stop, "killed with all its child processes after 4s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := twoWithAfter(t, test.after, "--ttl", "20s", "--heartbeat", "1s", "--grace", "100ms", "--after-timeout", "4s")
			ended := time.Now()
			test.end(u)
			u.leader.awaitLog("--after failed")
			expectIn(t, u.leader.stderr.String(), test.why)
			text, _ := os.ReadFile(filepath.Join(u.dir, "child"))
			if pid, _ := strconv.Atoi(strings.TrimSpace(string(text))); pid > 0 && syscall.Kill(pid, 0) == nil {
				t.Error("a process of --after is still running, want it killed")
			}
			// The first leader waits for one lease. If its release then times out on a busy machine,
			// the second waits for another, so each wait needs its own timeout.
			u.leader.status()
			u.expect("up first, up second")
			if waited := time.Since(ended); waited < 10*time.Second {
				t.Errorf("the next leader started after %v, want at least 10s", waited)
			}
		})
	}
}

func TestF46AfterIsSkippedIfAnotherInstanceMayLead(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, fault := range map[string]func(*afterPair){
		"deposed": func(u *afterPair) {
			must.Succeed(u.t, u.server.Client(u.t).Set(u.t.Context(), "address", "usurper", time.Minute).Err())
		},
		"suspended": func(u *afterPair) { u.link.BlackHole(); u.clock.setAhead(u.t) },
		"both are frozen": func(u *afterPair) {
			guardian := guardianOf(u.t, u.leader)
			kill(u.t, guardian, syscall.SIGSTOP)
			u.leader.signal(syscall.SIGSTOP)
			u.await("up second")
			kill(u.t, guardian, syscall.SIGCONT)
			u.leader.signal(syscall.SIGCONT)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := twoWithAfter(t, "echo down >>journal", "--heartbeat", "1s", "--grace", "100ms")
			fault(u)
			u.leader.awaitLog("--after skipped because the lease may have expired")
			if got := u.journal(); strings.Contains(got, "down") {
				t.Errorf("got journal %q, want --after skipped", got)
			}
		})
	}
}

func TestAfterRunsOncePerStartedCommand(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	leader := startRun(t, redisWithoutQuarantine(t).URL(), "--ttl", "5m", "--retry", "50ms", "--restart", "--after", "echo $LEADER_KEY down $LEADER_TERM", "--key", "k",
		"--", "sh", "-c", "echo $LEADER_KEY up $LEADER_TERM")
	await(t, "three terms", func() bool { return strings.Count(leader.stdout.String(), "\n") >= 6 })
	lines := strings.Split(leader.stdout.String(), "\n")
	for pair := range slices.Chunk(lines[:6], 2) {
		if !strings.HasPrefix(pair[0], "k up ") || pair[1] != strings.Replace(pair[0], "up", "down", 1) {
			t.Errorf("printed %q, want each up followed by its down", lines)
		}
	}

	noProgram := write(t, t.TempDir(), "program", "\x00\x01", 0o700)
	leader = startRun(t, redisWithoutQuarantine(t).URL(), "--ttl", "5m", "--after", "echo down", "--", noProgram)
	leader.expectStatus(exit.NotExecutable)
	if got := leader.stdout.String(); got != "" {
		t.Errorf("printed %q, want no output from --after, because the command never started", got)
	}
}

func TestSlowAfterIsNotStuck(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	leader := startRun(t, url, "--ttl", "5m", "--watchdog", "1s", "--after", "sleep 11", "--", "true") // the first keepalive may take 10s
	leader.expectStatus(0)
	if why := endReasons(t, url); !slices.Equal(why, []string{"finished"}) {
		t.Errorf("got end reasons %q, want only finished", why)
	}
}

func TestAfterIsNotInheritedByALeaderInside(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const line = "echo down $LEADER_KEY"
	for _, setting := range []string{"LEADER_AFTER=" + line, "LEADER_CONFIG=" + writeConfig(t, "after: "+line)} {
		leader := start(t, []string{"LEADER_STORE=" + redisWithoutQuarantine(t).URL(), "LEADER_TTL=5m", setting}, "run", "--key", "outer", "--",
			"sh", "-c", `"$0" run --key inner -- true; "$0" run --key own --after 'echo its own' -- true`, os.Args[0])
		leader.expectStatus(0)
		if got := leader.stdout.String(); got != "its own\ndown outer\n" {
			t.Errorf("%s: printed %q, want the inner command's output and only the outer down", setting, got)
		}
	}
}

func TestAfterThatCannotWorkIsRefused(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for want, flags := range map[string][]string{
		"use less than 3s, or --ttl 12s":       {"--after", "true", "--after-timeout", "3s"},
		"greater than zero":                    {"--after", "true", "--after-timeout", "0"},
		"not a valid command line for /bin/sh": {"--after", "echo 'open"},
	} {
		leader := startRun(t, unreachableURL, append(flags, "--", "true")...)
		leader.expectStatus(exit.Failed)
		expectIn(t, leader.stderr.String(), want)
	}
}
