//go:build unix

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/guardian"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
)

func TestTimeToKillEndsBeforeTheLease(t *testing.T) {
	const term = 7
	now := time.Now()
	elected := leaderelection.Event{Kind: leaderelection.Elected, Term: term, Sent: now.Add(-2 * time.Second), Time: now}
	renewed := leaderelection.Event{Kind: leaderelection.Renewed, Term: term, Sent: now.Add(2 * time.Second), Time: now.Add(3 * time.Second)}
	late := leaderelection.Event{Kind: leaderelection.Elected, Term: term, Sent: now.Add(-2 * time.Second), Elapsed: time.Second, Time: now.Add(time.Minute)}
	deposed := leaderelection.Event{Kind: leaderelection.ReleaseFailed, Term: term, Time: now, Err: leaderelection.ErrDeposed}
	failed := leaderelection.Event{Kind: leaderelection.ReleaseFailed, Term: term, Time: now, Err: errors.New("some error")}

	for name, test := range map[string]struct {
		events []leaderelection.Event
		want   time.Duration // from now until it is killed; the TTL is 10s, the margin 2s, the reserve 1s
	}{
		"counted from the sending":   {[]leaderelection.Event{elected}, 7 * time.Second},
		"whatever pauses there were": {[]leaderelection.Event{late}, 7 * time.Second},
		"a renewal lengthens it":     {[]leaderelection.Event{elected, renewed}, 11 * time.Second},
		"what is unknown changes it": {[]leaderelection.Event{elected, failed}, 7 * time.Second},
		"deposed while draining":     {[]leaderelection.Event{elected, renewed, deposed}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLease(10 * time.Second)
			for _, event := range test.events {
				l.Observe(event)
			}
			got, ok := l.of(term)
			if want := now.Add(test.want).UnixNano(); !ok || got.Kill.Wall != want || got.Ask != got.Kill.Plus(-time.Second) {
				t.Errorf("killed %v from now and asked %v before that (known: %v), want %v and 1s",
					time.Unix(0, got.Kill.Wall).Sub(now), got.Kill.Wall-got.Ask.Wall, ok, test.want)
			}
			if _, ok := l.of(term + 1); ok {
				t.Error("a lease is known of a term that has not begun")
			}
		})
	}
}

func TestEveryLeaseLeavesTimeToEndTheCommand(t *testing.T) {
	for _, ttl := range []time.Duration{leaderelection.MinLockTTL, leaderelection.MinLockTTL + 1, time.Second, leaderelection.DefaultLockTTL, longestTime} {
		l, now := newLease(ttl), time.Now()
		l.Observe(leaderelection.Event{Kind: leaderelection.Elected, Term: 1, Sent: now})
		got, _ := l.of(1)
		asked, killed := time.Unix(0, got.Ask.Wall).Sub(now), time.Unix(0, got.Kill.Wall).Sub(now)
		if asked <= 0 || killed <= asked || killed > ttl-l.reserve || l.reserve < leaderelection.MinLockTTL/10 {
			t.Errorf("of a lease of %v a command is asked to end after %v, and killed after %v", ttl, asked, killed)
		}
	}
}

// clockFile names a file that has by how much the wall clock of a leader and of its guardian is ahead, and
// since when. A third number says by how much it was ahead before.
const clockFile = "TEST_CLOCK"

// setWallClock has this process read a wall clock that can be set, if it is to.
func setWallClock() {
	file := os.Getenv(clockFile)
	if file == "" {
		return
	}
	guardian.Wall = func(t time.Time) int64 {
		var since, ahead, before int64
		text, _ := os.ReadFile(file)
		if n, _ := fmt.Sscan(string(text), &since, &ahead, &before); n < 2 || t.UnixNano() < since {
			return t.UnixNano() + before
		}
		return t.UnixNano() + ahead
	}
	freezes := machine.Freezes
	machine.Freezes = func(election any) chan<- struct{} {
		machine.Replace(election, settable{})
		return freezes(election)
	}
	if outlasts := machine.Outlasts; len(os.Args) > 1 && os.Args[1] == "serve" { // which calls it before it takes part
		machine.Outlasts = func(election any) {
			machine.Replace(election, settable{})
			outlasts(election)
		}
	}
}

type settable struct{ machine.Real }

func (settable) Clocks() (mono, wall int64) {
	mono, _ = machine.Real{}.Clocks()
	return mono, guardian.Wall(time.Now())
}

// wallClock is one that tests can set, for leaders that are told of it.
type wallClock struct{ file string }

func newWallClock(t *testing.T) wallClock { return wallClock{filepath.Join(t.TempDir(), "clock")} }

// start starts a leader that goes by this clock.
func (c wallClock) start(t *testing.T, url string, args ...string) *instance {
	t.Helper()
	return start(t, []string{"LEADER_STORE=" + url, clockFile + "=" + c.file}, args...)
}

func (c wallClock) setAhead(t *testing.T) {
	t.Helper()
	next := write(t, filepath.Dir(c.file), "next", fmt.Sprint(time.Now().UnixNano(), " ", int64(time.Hour)), 0o600)
	must.Succeed(t, os.Rename(next, c.file))
}

// standsStill begins a scene, sets its clock ahead, and returns when the command stands still. The guardian has one
// second for that, or leader kills both. A busy machine may take it: there, the scene is begun again.
func standsStill(t *testing.T, begin func(wallClock) *instance) (leader *instance) {
	t.Helper()
	said := func(text string) bool { return strings.Contains(leader.stderr.String(), text) }
	const late = "has not ended it in time"
	attempts(func() bool {
		clock := newWallClock(t)
		leader = begin(clock)
		clock.setAhead(t)
		await(t, "the command to stand still", func() bool { return said("the command stands still") || said(late) })
		return !said(late) || !redistest.IsBusy()
	})
	if said(late) {
		t.Fatal("the guardian has not frozen the command in time")
	}
	return leader
}

// A renewal that comes by chance just after the clock was set would confirm the lease, and the command would
// not stand still. So the heartbeats here are rare.
func TestF03JobGoesOnWhenTheClockIsSetAhead(t *testing.T) {
	t.Parallel()
	leader := standsStill(t, func(clock wallClock) *instance {
		leader := clock.start(t, settledRedis(t).URL(), "once", "--ttl", "50m", "--heartbeat", "20m", "--key", "invoices", "--per", "1h", "--", "sh", "-c", "trap 'echo asked to end' TERM; echo begun; read line; echo done")
		leader.awaitOutput("begun")
		return leader
	})

	leader.awaitLog("the clock was set ahead, or the machine was paused: the command stands still until the store confirms the lease by=1h")
	leader.awaitLog("the store has confirmed the lease: the command goes on")
	_ = leader.stdin.Close()
	leader.expect(0, "begun\ndone\n")
	if log := leader.stderr.String(); strings.Contains(log, "guardian") || strings.Count(log, "leading") != 1 {
		t.Error("the guardian is blamed, or there was another term")
	}
}

func TestF03CommandThatIsEndingGoesOnEndingWhenTheClockIsSetAhead(t *testing.T) {
	t.Parallel()
	leader := standsStill(t, func(clock wallClock) *instance {
		leader := clock.start(t, settledRedis(t).URL(), "run", "--ttl", "50m", "--heartbeat", "20m", "--grace", "1m", "--", "sh", "-c", "trap 'echo ending; read line; exit 7' TERM; echo begun; while :; do sleep 0.01; done")
		leader.awaitOutput("begun")
		leader.signal(syscall.SIGTERM)
		leader.awaitOutput("ending")
		return leader
	})

	leader.awaitLog("the command goes on")
	_ = leader.stdin.Close()
	leader.expectStatus(7)
	leader.awaitLog("released the lease")
}

// A machine that was suspended looks just the same to itself.
func TestF02CommandStandsStillUntilItIsKilledIfSomebodyElseLeads(t *testing.T) {
	t.Parallel()
	var server *redistest.Mini
	var link *redistest.Proxy
	var dir string
	leader := standsStill(t, func(clock wallClock) *instance {
		server, dir = settledRedis(t), t.TempDir()
		link = redistest.NewProxy(t, server.Addr())
		leader := clock.start(t, "redis://"+link.Addr(), append([]string{"run", "--ttl", "1m", "--id", "first"}, witnessCommand(dir, family...)...)...)
		awaitWitnesses(t, dir, "first", familySize)
		run(t, server.URL(), append([]string{"--ttl", "1m", "--id", "second"}, witnessCommand(dir, family...)...)...).awaitFollowing()
		link.BlackHole()
		return leader
	})

	server.SetClockBack(-2 * time.Minute) // by which the lease has ended
	awaitWitnesses(t, dir, "second", familySize)
	link.Restore()

	leader.awaitLog("deposed")
	leader.awaitLog("the command has ended status=137")
	expectSuccession(t, dir, familySize)
}
