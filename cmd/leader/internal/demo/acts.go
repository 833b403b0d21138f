//go:build linux || darwin

package demo

import (
	"context"
	"fmt"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/checker"
)

// act is one thing that production does to a leader.
type act struct {
	name string
	why  string
	play func(p *play, ctx context.Context, leader *candidate, term checker.Reign) (happened string, err error)
}

// acts are a round of the demo.
var acts = []act{
	{"graceful stop", "a deployment: SIGTERM. It ends its work, releases the lease, and wakes the others", (*play).stop},
	{"kill -9", "a crash, the OOM killer, a lost node. The others wait until its lease has ended, and no longer", (*play).kill},
	{"freeze and thaw", "a long GC pause, a stalled VM: SIGSTOP until somebody else leads, then SIGCONT. It must not go on", (*play).freeze},
	{"the work hangs", "a call that nobody answers. The process lives and renews its lease, but its work gives no sign of life", (*play).hang},
	{"Redis loses its data", "a restart without persistence, a FLUSHALL. The leader goes on, and nobody else may start", (*play).forget},
	{"both at once", "Redis loses its data while the leader dies. Nobody can know whether it lives, so one TTL must pass", (*play).killAndForget},
}

// outcome is what came of an act.
type outcome struct {
	act        string
	happened   string
	leaderless time.Duration // 0 if the leader stayed
}

// say tells the audience something.
func (p *play) say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.said = fmt.Sprintf(format, args...)
	if p.out != nil {
		_, _ = fmt.Fprintf(p.out, "%7.3fs  %s\n", time.Since(p.began).Seconds(), p.said)
	}
}

func (p *play) announce(next act) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.act = next
	if p.out != nil {
		_, _ = fmt.Fprintf(p.out, "\n%s: %s.\n", next.name, next.why)
	}
}

// pause lets the audience see how things stand.
const pause = 700 * time.Millisecond

// perform plays one round, or as many acts as begin within a time.
func (p *play) perform(ctx context.Context, within time.Duration) error {
	for began := time.Now(); ; {
		for _, next := range acts {
			if err := p.performAct(ctx, next); err != nil {
				return err
			}
			if within > 0 && time.Since(began) >= within {
				return nil
			}
		}
		if within == 0 {
			return nil
		}
	}
}

func (p *play) performAct(ctx context.Context, next act) error {
	if err := p.startMissing(); err != nil {
		return err
	}
	leader, term, err := p.leader(ctx)
	if err != nil {
		return err
	}
	p.say("%s leads in term %d; the others know", leader.id, term.Term)
	if err := sleep(ctx, pause); err != nil {
		return err
	}
	p.announce(next)
	happened, err := next.play(p, ctx, leader, term)
	if err != nil {
		return fmt.Errorf("%s: %w", next.name, err)
	}
	out := outcome{next.name, happened, p.leaderless(term)}
	p.say("%s", out.happened)
	p.say("without a leader: %s", out.vacancy())
	p.mu.Lock()
	p.outcomes = append(p.outcomes, out)
	p.mu.Unlock()
	return sleep(ctx, pause)
}

// leaderless is how long nobody led before the latest term, 0 if that is the one given.
func (p *play) leaderless(old checker.Reign) time.Duration {
	latest, _ := p.history.Latest()
	if latest.First == old.First {
		return 0
	}
	var before time.Duration // when the last one led that came before
	for _, term := range p.history.Reigns(checker.Lead) {
		if term.First < latest.First {
			before = max(before, term.Last)
		}
	}
	return latest.First - before
}

func (p *play) stop(ctx context.Context, leader *candidate, term checker.Reign) (string, error) {
	p.say("%s is told to stop (SIGTERM)", leader.id)
	process := p.remove(leader, stopped)
	defer process.Kill()
	process.Stop()
	next, err := p.successor(ctx, term)
	if err != nil {
		return "", err
	}
	select {
	case <-process.Ended:
	case <-time.After(patience):
	}
	return fmt.Sprintf("%s stopped, %s leads", leader.id, idOf(next)), nil
}

func (p *play) kill(ctx context.Context, leader *candidate, term checker.Reign) (string, error) {
	p.say("%s is killed (SIGKILL)", leader.id)
	p.remove(leader, killed).Kill()
	end := p.leaseEnd(ctx)
	next, err := p.successor(ctx, term)
	return fmt.Sprintf("%s was killed; %s leads%s", leader.id, idOf(next), pastLease(next, end)), err
}

// freeze pauses the leader until another leads, and a little longer. What it says of itself when it wakes up
// is the point.
func (p *play) freeze(ctx context.Context, leader *candidate, term checker.Reign) (string, error) {
	p.say("%s is frozen (SIGSTOP)", leader.id)
	process, began := leader.process, checker.Now()
	p.note(leader, frozen)
	process.Freeze()
	defer process.Thaw()
	if err := sleep(ctx, 20*time.Millisecond); err != nil { // what it sent just before is in Redis by then
		return "", err
	}
	end := p.leaseEnd(ctx)
	next, err := p.successor(ctx, term)
	if err == nil {
		err = sleep(ctx, pause)
	}
	if err != nil {
		return "", err
	}
	process.Thaw()
	p.note(leader, follows)
	p.say("%s is thawed (SIGCONT)", leader.id)

	var wokeUp checker.Record
	err = p.await(ctx, leader.id+" to wake up", func() bool {
		return p.history.Told(process.Name, func(record checker.Record) bool {
			wokeUp = record
			return record.Kind == checker.Gap && record.Last >= next.First
		})
	})
	return fmt.Sprintf("%s was frozen for %s; %s leads%s; when %s woke up, IsLeader() was %v",
		leader.id, text.Duration(checker.Now()-began), idOf(next), pastLease(next, end), leader.id, wokeUp.Leads), err
}

func (p *play) hang(ctx context.Context, leader *candidate, term checker.Reign) (string, error) {
	p.say("the work of %s hangs; it had promised a sign of life within %v", leader.id, p.settings.Watchdog)
	began := checker.Now()
	p.note(leader, hangs)
	defer p.note(leader, follows)
	leader.process.Hang()
	next, err := p.successor(ctx, term)
	return fmt.Sprintf("the work of %s hung; %s leads %s later", leader.id, idOf(next), text.Duration(next.First-began)), err
}

// forget watches for longer than anybody could wait for a lease.
func (p *play) forget(ctx context.Context, leader *candidate, term checker.Reign) (string, error) {
	p.say("%s", p.lossText())
	if err := p.loseData(ctx); err != nil {
		return "", err
	}
	if err := sleep(ctx, p.settings.TTL*3/2); err != nil {
		return "", err
	}
	if latest, _ := p.history.Latest(); latest.First != term.First {
		return fmt.Sprintf("%s did not keep its term, %s leads", leader.id, idOf(latest)), nil
	}
	return leader.id + " leads on, in the same term", nil
}

func (p *play) killAndForget(ctx context.Context, leader *candidate, term checker.Reign) (string, error) {
	p.say("%s is killed (SIGKILL), and %s", leader.id, p.lossText())
	p.remove(leader, killed).Kill()
	if err := p.loseData(ctx); err != nil {
		return "", err
	}
	lost := checker.Now()
	next, err := p.successor(ctx, term)
	return fmt.Sprintf("%s was killed; %s leads, %s after the data was lost", leader.id, idOf(next), text.Duration(next.First-lost)), err
}

// pastLease tells how much longer than necessary the next leader has waited.
func pastLease(next checker.Reign, leaseEnd time.Duration) string {
	if leaseEnd == 0 {
		return ""
	}
	return ", " + text.Duration(next.First-leaseEnd) + " past the lease's end"
}
