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

// waitLimit is an election observer that limits how long an instance waits to become the leader. It
// ends the candidacy after --wait and, for a job, also when no instance has been able to run the
// job for too long. Without that limit, the processes that cron starts would pile up.
type waitLimit struct {
	job  jobOptions // zero for "leader run", where only --wait applies
	wait time.Duration
	ttl  time.Duration
	stop func() // ends the candidacy

	waiters *waiters // nil if this run never yields to a later one; owned by Observe

	mu             sync.Mutex
	running        bool        // the command is running on this instance
	waitTimer      *time.Timer // enforces --wait
	state          waitState
	stateTimer     *time.Timer          // limits the time spent in state
	gaveUpIn       waitState            // the state in which this instance gave up; waitTurn if it has not
	last           leaderelection.Event // the outcome of the last unsuccessful bid
	mayHoldLease   bool                 // a lease with our ID may be ours, from a lost term or response
	firstHeartbeat time.Time            // the leader's last heartbeat in the first response
}

// waitState identifies what an instance is waiting for.
type waitState int

const (
	waitTurn       waitState = iota // its turn to lead, with no time limit
	waitFirstTerm                   // its first term, limited by --wait
	waitOutage                      // the end of a pause or a store outage
	waitBusy                        // another instance that runs the job, with --no-wait
	waitSuperseded                  // its turn, but a later run is waiting too
)

const (
	// maxOutageWait is the default upper limit, for any --per, on how long a job waits while no
	// instance can run it. By then, the people handling the outage should be alerted to the missed
	// jobs.
	maxOutageWait = time.Hour
	// briefRun is an upper bound on how long an instance holds the lease if it cannot run the job.
	briefRun = time.Second
)

// start starts the timer for --wait. stop is called to end the candidacy.
func (p *waitLimit) start(stop func()) {
	p.stop = stop
	if p.wait > 0 {
		p.waitTimer = time.AfterFunc(p.wait-p.job.waited, func() { p.giveUp(waitFirstTerm) })
	}
}

// Observe implements [leaderelection.Observer]. It tracks whether any instance can run the job.
func (p *waitLimit) Observe(event leaderelection.Event) {
	p.record(event)
	switch kind := event.Kind; {
	case kind == leaderelection.Refused && event.State.Verdict == contract.Held:
		if p.waiters.hasLater(event) {
			p.giveUp(waitSuperseded)
		}
	case kind == leaderelection.Refused, kind == leaderelection.AttemptFailed, kind == leaderelection.Elected:
		p.waiters.unlock()
	}
}

func (p *waitLimit) record(event leaderelection.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mayHoldLease = p.mayHoldLease || event.Kind == leaderelection.Elected || event.Kind == leaderelection.AttemptFailed
	refused := event.Kind == leaderelection.Refused
	if refused || event.Kind == leaderelection.AttemptFailed {
		p.last = event
	}
	switch {
	case event.Kind == leaderelection.CampaignStarted, event.Kind == leaderelection.AttemptFailed, refused && event.State.Verdict == contract.Paused:
		p.waitFor(waitOutage)
	case refused && p.job.noWait && p.runsElsewhere(event):
		p.waitFor(waitBusy)
	case refused, event.Kind == leaderelection.Elected:
		p.waitFor(waitTurn)
	}
}

// runsElsewhere reports whether another instance holds the lease and appears to be alive.
//
// It is not enough that the event names a leader. With a server that does not report its time, such
// as etcd, even a leader that died yesterday is reported until this instance has watched the lease
// for one TTL. So the leader's last renewal, if its time is known, must be recent or must have
// changed since this instance first saw it. The second test is needed because the leader's clock
// can differ from this machine's.
func (p *waitLimit) runsElsewhere(event leaderelection.Event) bool {
	if event.Leader == "" || event.Leader == event.InstanceID && p.mayHoldLease {
		return false
	}
	state, last := event.State, event.State.Leader.LastHeartbeat
	if p.firstHeartbeat.IsZero() {
		p.firstHeartbeat = last
	}
	return last.IsZero() || !last.Equal(p.firstHeartbeat) || state.Now.Sub(last).Abs() <= state.TTL
}

// waitFor switches to the given state and starts its timeout, which the next change of state
// cancels. It does nothing under "leader run". p.mu must be held.
func (p *waitLimit) waitFor(state waitState) {
	if state == p.state || p.job.per == 0 {
		return
	}
	p.state = state
	if p.stateTimer != nil {
		p.stateTimer.Stop()
	}
	if state != waitTurn {
		p.stateTimer = time.AfterFunc(p.timeout(state), func() { p.giveUp(state) })
	}
}

func (p *waitLimit) timeout(state waitState) time.Duration {
	switch {
	case state == waitBusy:
		return briefRun
	case p.job.noWait:
		return p.ttl // long enough to be sure that the store is unavailable
	default:
		return p.job.outageTimeout(p.wait, p.ttl)
	}
}

// outageTimeout returns how long a job waits while no instance can run it, for example because the
// store is down. The timeout is --wait if that is set, and otherwise is short enough to end before
// the next run is due. In either case it is raised to at least three TTLs, because a failover or
// restart of the store can take that long.
func (o jobOptions) outageTimeout(wait, ttl time.Duration) time.Duration {
	return max(cmp.Or(wait, min(o.asDuration(), maxOutageWait)), 3*ttl)
}

func (p *waitLimit) giveUp(state waitState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running && p.gaveUpIn == waitTurn {
		p.gaveUpIn = state
		p.stop()
	}
}

// begin records that the command is about to start. It returns false if this instance has already
// given up.
func (p *waitLimit) begin() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gaveUpIn != waitTurn {
		return false
	}
	if p.waitTimer != nil {
		p.waitTimer.Stop()
	}
	p.running, p.job.noWait = true, false // once started here, the job ignores --no-wait
	return true
}

func (p *waitLimit) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running = false
}

// busySince returns when the instance that is running the job was elected, or the zero time if that
// is unknown.
func (p *waitLimit) busySince() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if leader := p.last.State.Leader; leader != nil {
		return leader.StartedAt
	}
	return time.Time{}
}

var errBusy = errors.New("is running the job")

// err returns the error to exit with if this instance gave up, or nil if it did not.
func (p *waitLimit) err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	var err error
	switch {
	case p.gaveUpIn == waitTurn:
		return nil
	case p.gaveUpIn == waitFirstTerm:
		err = fmt.Errorf("not elected within --wait %v: %v", p.wait, report.WhyNotLeading(p.last))
	case p.gaveUpIn == waitBusy:
		return fmt.Errorf("%s %w", text.Printable(p.last.Leader), errBusy)
	case p.gaveUpIn == waitSuperseded:
		err = fmt.Errorf("stopped waiting because a later run of the job is also waiting on this machine: %v. Run leader status to see how long the job has been running", report.WhyNotLeading(p.last))
	case p.job.noWait:
		err = fmt.Errorf("no instance can run the job now: %v. To wait for a while, omit --no-wait", report.WhyNotLeading(p.last))
	default:
		err = fmt.Errorf("no instance could run the job for %v: %v. Other machines may report the same. Run leader status to see whether the job has run since. To wait longer, use --wait", p.timeout(p.gaveUpIn), report.WhyNotLeading(p.last))
	}
	return &exit.Error{Status: exit.TimedOut, Err: err}
}
