//go:build linux || darwin || windows

package demo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/checker"
)

// scenario is a failure that a leader can encounter in production.
type scenario struct {
	name        string
	description string
	run         func(p *runner, ctx context.Context, leader *candidate, term checker.Tenure) (happened string, err error)
}

// scenarios lists one round of the demo, in order.
var scenarios = slices.Concat([]scenario{
	{"graceful stop", "a deploy " + stopAction + ". The leader stops its work, releases the lease and notifies the followers", (*runner).stop},
	{"kill -9", "a crash, the OOM killer or a lost node. The followers take over as soon as the lease expires", (*runner).kill},
}, freezeScenarios, []scenario{
	{"the work hangs", "a call that never returns. The process is alive and renews its lease, but its work stops reporting progress", (*runner).hang},
	{"Redis loses its data", "a restart without persistence, or FLUSHALL. The leader continues, and no other candidate can take over", (*runner).wipe},
	{"both at once", "Redis loses its data and the leader dies. The followers cannot be sure it died, so they wait a TTL", (*runner).killAndWipe},
})

// outcome is the result of one scenario.
type outcome struct {
	scenario   string
	happened   string
	leaderless time.Duration // 0 if the leader did not change
}

// narrate sets the status line of the terminal view, or prints a timestamped line if there is no
// terminal.
func (rn *runner) narrate(format string, args ...any) {
	rn.mu.Lock()
	defer rn.mu.Unlock()
	rn.status = fmt.Sprintf(format, args...)
	if rn.out != nil {
		_, _ = fmt.Fprintf(rn.out, "%7.3fs  %s\n", time.Since(rn.began).Seconds(), rn.status)
	}
}

func (rn *runner) announce(next scenario) {
	rn.mu.Lock()
	defer rn.mu.Unlock()
	rn.scenario = next
	if rn.out != nil {
		_, _ = fmt.Fprintf(rn.out, "\n%s: %s.\n", next.name, next.description)
	}
}

// pause is the delay between steps, which gives viewers time to read the screen.
const pause = 700 * time.Millisecond

// runScenarios runs each scenario once if duration is zero. Otherwise it cycles through the
// scenarios until duration has elapsed.
func (rn *runner) runScenarios(ctx context.Context, duration time.Duration) error {
	for began := time.Now(); ; {
		for _, next := range scenarios {
			if err := rn.runScenario(ctx, next); err != nil {
				return err
			}
			if duration > 0 && time.Since(began) >= duration {
				return nil
			}
		}
		if duration == 0 {
			return nil
		}
	}
}

func (rn *runner) runScenario(ctx context.Context, next scenario) error {
	if err := rn.startMissing(); err != nil {
		return err
	}
	leader, term, err := rn.awaitLeader(ctx)
	if err != nil {
		return err
	}
	rn.narrate("%s leads in term %d, and the followers have seen it", leader.id, term.Term)
	if err := sleep(ctx, pause); err != nil {
		return err
	}
	rn.announce(next)
	happened, err := next.run(rn, ctx, leader, term)
	if err != nil {
		return fmt.Errorf("%s: %w", next.name, err)
	}
	out := outcome{next.name, happened, rn.leaderless(term)}
	rn.narrate("%s", out.happened)
	rn.narrate("time without a leader: %s", out.formatLeaderless())
	rn.mu.Lock()
	rn.outcomes = append(rn.outcomes, out)
	rn.mu.Unlock()
	return sleep(ctx, pause)
}

// leaderless returns the length of the gap between the end of the previous leadership and the start
// of the most recent term. It returns 0 if the most recent term is still the term passed as old.
func (rn *runner) leaderless(old checker.Tenure) time.Duration {
	latest, _ := rn.history.Latest()
	if latest.First == old.First {
		return 0
	}
	var before time.Duration // the last moment at which any earlier leader led
	for _, term := range rn.history.Tenures(checker.Lead) {
		if term.First < latest.First {
			before = max(before, term.Last)
		}
	}
	return latest.First - before
}

func (rn *runner) stop(ctx context.Context, leader *candidate, term checker.Tenure) (string, error) {
	rn.narrate("%s is asked to stop%s", leader.id, stopSignal)
	process := rn.remove(leader, stateStopped)
	defer process.Kill()
	process.Stop()
	next, err := rn.awaitSuccessor(ctx, term)
	if err != nil {
		return "", err
	}
	select {
	case <-process.Ended:
	case <-time.After(timeout):
	}
	return fmt.Sprintf("%s stopped; %s took over", leader.id, idOf(next)), nil
}

func (rn *runner) kill(ctx context.Context, leader *candidate, term checker.Tenure) (string, error) {
	rn.narrate("%s is killed%s", leader.id, killSignal)
	rn.remove(leader, stateKilled).Kill()
	end := rn.leaseEnd(ctx)
	next, err := rn.awaitSuccessor(ctx, term)
	return fmt.Sprintf("%s was killed; %s took over%s", leader.id, idOf(next), formatTakeoverDelay(next, end)), err
}

func (rn *runner) hang(ctx context.Context, leader *candidate, term checker.Tenure) (string, error) {
	rn.narrate("%s's work hangs; it must report progress every %v", leader.id, rn.settings.Watchdog)
	began := checker.Now()
	rn.setState(leader, stateHung)
	defer rn.setState(leader, stateFollower)
	leader.process.Hang()
	// Hang affects only one term. On a busy machine, the same process can win the next term too, so
	// make its work hang again each time.
	next := term
	err := rn.await(ctx, "a new leader", func() bool {
		previous := next
		next, _ = rn.history.Latest()
		if next.Process == term.Process && next.Term != previous.Term {
			leader.process.Hang()
		}
		return next.Process != term.Process
	})
	return fmt.Sprintf("%s's work hung; %s took over %s later", leader.id, idOf(next), text.Duration(next.First-began)), err
}

// wipe makes Redis lose its data, and then waits longer than a lease lasts to see whether the
// leader keeps its term.
func (rn *runner) wipe(ctx context.Context, leader *candidate, term checker.Tenure) (string, error) {
	rn.narrate("%s", rn.lossText())
	if err := rn.loseData(ctx); err != nil {
		return "", err
	}
	if err := sleep(ctx, rn.settings.TTL*3/2); err != nil {
		return "", err
	}
	if latest, _ := rn.history.Latest(); latest.First != term.First {
		return fmt.Sprintf("%s lost its term; %s is the leader", leader.id, idOf(latest)), nil
	}
	return leader.id + " is still the leader, in the same term", nil
}

func (rn *runner) killAndWipe(ctx context.Context, leader *candidate, term checker.Tenure) (string, error) {
	rn.narrate("%s is killed%s, and %s", leader.id, killSignal, rn.lossText())
	rn.remove(leader, stateKilled).Kill()
	if err := rn.loseData(ctx); err != nil {
		return "", err
	}
	lost := checker.Now()
	next, err := rn.awaitSuccessor(ctx, term)
	return fmt.Sprintf("%s was killed; %s took over %s after the data loss", leader.id, idOf(next), text.Duration(next.First-lost)), err
}

// formatTakeoverDelay describes how long after the old lease expired the next leader took over. It
// returns "" if the expiry time is unknown.
func formatTakeoverDelay(next checker.Tenure, leaseEnd time.Duration) string {
	if leaseEnd == 0 {
		return ""
	}
	return " " + text.Duration(next.First-leaseEnd) + " after the lease expired"
}
