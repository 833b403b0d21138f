//go:build unix

package run

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// waitLimit ends an instance that waits to lead: after --wait, and a job also while nobody can run it. Else cron
// would start one process after the other, and none would end. It observes the election.
type waitLimit struct {
	job  jobOptions // zero for leader run, which only --wait ends
	wait time.Duration
	ttl  time.Duration
	stop func() // ends the candidacy

	waiters *waiters // nil if this instance doesn't leave for a later one; belongs to Observe

	mu      sync.Mutex
	works   bool // the command runs here
	elected *time.Timer
	waits   situation
	limit   *time.Timer          // of that
	over    situation            // in which leader has given up
	last    leaderelection.Event // that has told what became of a bid
	mayLead bool                 // then a lease under our own name may be ours: lost, or granted while the answer was lost
	first   time.Time            // the leader's heartbeat in the first answer
}

// situation is what an instance waits for.
type situation int

const (
	forItsTurn  situation = iota // as long as it takes
	forElection                  // the first, with --wait
	forAnybody                   // who can run the job: the election is paused, or the store doesn't answer
	forAnother                   // that runs the job, with --no-wait
	forLater                     // its turn, but a later run waits for that too
)

const (
	// longestPause is how long a job waits at most while nobody can run it, whatever its --per. Whoever looks
	// after an outage should hear of the jobs by then.
	longestPause = time.Hour
	// briefRun is more than an instance has the lease that can't run the job.
	briefRun = time.Second
)

// start counts --wait from now on.
func (p *waitLimit) start(stop func()) {
	p.stop = stop
	if p.wait > 0 {
		p.elected = time.AfterFunc(p.wait-p.job.waited, func() { p.giveUp(forElection) })
	}
}

// Observe learns whether somebody can run the job.
func (p *waitLimit) Observe(event leaderelection.Event) {
	p.note(event)
	switch kind := event.Kind; {
	case kind == leaderelection.Refused && event.State.Verdict == contract.Held:
		if p.waiters.hasLater(event) {
			p.giveUp(forLater)
		}
	case kind == leaderelection.Refused, kind == leaderelection.AttemptFailed, kind == leaderelection.Elected:
		p.waiters.leave()
	}
}

func (p *waitLimit) note(event leaderelection.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mayLead = p.mayLead || event.Kind == leaderelection.Elected || event.Kind == leaderelection.AttemptFailed
	refused := event.Kind == leaderelection.Refused
	if refused || event.Kind == leaderelection.AttemptFailed {
		p.last = event
	}
	switch {
	case event.Kind == leaderelection.CampaignStarted, event.Kind == leaderelection.AttemptFailed, refused && event.State.Verdict == contract.Paused:
		p.waitFor(forAnybody)
	case refused && p.job.noWait && p.runsElsewhere(event):
		p.waitFor(forAnother)
	case refused, event.Kind == leaderelection.Elected:
		p.waitFor(forItsTurn)
	}
}

// runsElsewhere reports whether another leader has renewed its lease lately, or since the first answer. A store
// without a clock still names a leader that died yesterday, until this instance has watched it for a TTL. The
// clocks of machines may differ.
func (p *waitLimit) runsElsewhere(event leaderelection.Event) bool {
	if event.Leader == "" || event.Leader == event.InstanceID && p.mayLead {
		return false
	}
	state, last := event.State, event.State.Leader.LastHeartbeat
	if p.first.IsZero() {
		p.first = last
	}
	return last.IsZero() || !last.Equal(p.first) || state.Now.Sub(last).Abs() <= state.TTL
}

// waitFor has leader give up after a while, unless it waits for something else by then.
func (p *waitLimit) waitFor(what situation) {
	if what == p.waits || p.job.per == 0 {
		return
	}
	p.waits = what
	if p.limit != nil {
		p.limit.Stop()
	}
	if what != forItsTurn {
		p.limit = time.AfterFunc(p.longest(what), func() { p.giveUp(what) })
	}
}

func (p *waitLimit) longest(what situation) time.Duration {
	switch {
	case what == forAnother:
		return briefRun
	case p.job.noWait:
		return p.ttl // then it is sure that the store is away
	default:
		return p.job.longestOutage(p.wait, p.ttl)
	}
}

// longestOutage lasts until the next run is due. Failovers and restarts of the store take a few leases.
func (o jobOptions) longestOutage(wait, ttl time.Duration) time.Duration {
	return max(cmp.Or(wait, min(o.counts(), longestPause)), 3*ttl)
}

func (p *waitLimit) giveUp(what situation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.works && p.over == forItsTurn {
		p.over = what
		p.stop()
	}
}

// begin reports whether the command may begin: leader has not given up.
func (p *waitLimit) begin() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over != forItsTurn {
		return false
	}
	if p.elected != nil {
		p.elected.Stop()
	}
	p.works, p.job.noWait = true, false // a job that has begun here is to be done
	return true
}

func (p *waitLimit) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.works = false
}

var errBusy = errors.New("is running the job")

// err is what leader ends with if it has given up.
func (p *waitLimit) err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var err error
	switch {
	case p.over == forItsTurn:
		return nil
	case p.over == forElection:
		err = fmt.Errorf("not elected within --wait %v: %v", p.wait, report.WhyNotLeading(p.last))
	case p.over == forAnother:
		return fmt.Errorf("%s %w", text.Printable(p.last.Leader), errBusy)
	case p.over == forLater:
		err = fmt.Errorf("this run leaves, since a later one waits on this machine: %v. leader status tells since when", report.WhyNotLeading(p.last))
	case p.job.noWait:
		err = fmt.Errorf("nobody can run the job now: %v. Without --no-wait, leader waits for a while", report.WhyNotLeading(p.last))
	default:
		err = fmt.Errorf("nobody could run the job for %v: %v. Other machines may say so, too. leader status tells whether one has run it since. To wait for longer, use --wait", p.longest(p.over), report.WhyNotLeading(p.last))
	}
	return &exit.Error{Status: exit.TimedOut, Err: err}
}
