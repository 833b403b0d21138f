package leaderelection

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/intervals"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/wakeup"
)

// candidacy is one run of Start or Lead. Its goroutine owns all its fields but
// done and err.
type candidacy struct {
	*Election
	caller context.Context // of Start, Lead or Once
	work   func(context.Context) error
	job    *job // that work is a run of; nil if it is none

	requests    requests        // about the lease: bids of a follower, renewals of a leader
	unconfirmed unconfirmed     // bids that may have been granted
	hints       *wakeup.Sleeper // what the store tells by itself
	took        time.Duration   // by the store's last answer, or longer if a bid got none
	waits       machine.Waits   // of this process for the processor
	outage      outage
	warning     string // the store's last warning
	candidates  int    // how many take part, as the store last told

	// A follower's.
	tries         tries
	following     following    // what was last reported of who leads
	leaderProcess processWatch // if the leader runs on this machine
	preemption    preemption
	deaf          bool // it can't be woken, as the store last told

	stop context.CancelCauseFunc
	done chan struct{} // closed when the run has returned
	err  error         // what it returned; set before done is closed
}

func (c *candidacy) observe(event Event) {
	if c.job != nil {
		event.Per = c.job.Per
	}
	c.Election.observe(event)
}

// run takes part until ctx ends, Stop is called or something fails for good.
func (e *Election) run(ctx context.Context, work func(context.Context) error, of *job) error {
	caller := ctx
	if of == nil { // a job ends, and so does its trace
		ctx = untraced{ctx}
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	c := &candidacy{Election: e, caller: caller, work: work, job: of, stop: stop, done: make(chan struct{}), requests: requests{open: e.leaseCalls}}
	if err := e.enter(c); err != nil {
		return err
	}
	defer e.leave(c)
	e.warnOfConfig()
	c.err = c.takeTurns(ctx)
	c.finish(context.Cause(ctx))
	return c.err
}

// longLockTTL is the longest one that is not taken for a typing error.
const longLockTTL = time.Hour

// warnOfConfig warns once of what harms others when this instance takes part. Of shards, the whole election does.
func (e *Election) warnOfConfig() {
	if e.warned || e.isShard() {
		return
	}
	e.warned = true
	if e.candidate.Key == DefaultRedisKeyName {
		e.log(slog.LevelWarn, "the election has the default name: of all programs in this store that have it, only one leads; give each its own, by NewConfig or --key")
	}
	if e.timing.ttl > longLockTTL {
		e.log(slog.LevelWarn, "LockTTL is above an hour: after a crash or a restart of the store, nobody may lead for that long", slog.Duration("ttl", e.timing.ttl))
	}
}

// finish tells what has become of the candidacy. Many call it as go Start(ctx) or go Lead(ctx, work), and
// would never hear of it: neither of an error, nor that it was the wrong ctx.
func (c *candidacy) finish(cause error) {
	switch {
	case c.err == nil && c.job == nil && !c.isShard(): // the election of all shards logs it once
		c.log(slog.LevelInfo, "takes part no more", slog.Any("cause", cause))
	case c.err != nil && c.job == nil:
		c.log(slog.LevelError, "takes part no more", slog.Any("error", c.err))
	}
	if c.err != nil {
		c.observe(Event{Kind: GaveUp, Err: c.err})
	} else if c.job == nil {
		c.observe(Event{Kind: Left, Err: cause})
	}
	switch {
	case errors.Is(c.err, ErrDrainTimeout) || !c.job.isDone(): // after that error, work may return just now
	case c.job.run.Unnoted:
		c.log(slog.LevelWarn, "the job has run here, but the store may not have noted that: another instance may run it again", slog.Int64("term", c.job.run.Term))
	default:
		c.observe(Event{Kind: JobDone, Term: c.job.run.Term, Run: &c.job.run})
	}
}

// takeTurns is the election: to campaign, to lead, to hand over, and to campaign
// again, whatever ended the term (F32).
func (c *candidacy) takeTurns(ctx context.Context) error {
	if t := c.unfinished; t != nil {
		err := c.awaitDrained(ctx, t, nil)
		if c.unfinished != nil {
			return err
		}
		if err != nil { // of an earlier run: it ends no other
			c.logLateError(t, err)
		}
	}
	var stopWatching func()
	c.hints, stopWatching = c.watch(ctx, c.candidate.ID)
	defer stopWatching()
	c.hints.Doubt = c.confirmLease

	var resigned *term
	for ctx.Err() == nil {
		t, err := c.campaign(ctx, resigned) // blocks until won
		if t == nil && (ctx.Err() != nil || c.job.isDone()) {
			return nil
		}
		if err != nil {
			return err
		}
		cause := c.lead(t) // blocks until the term ends
		switch err := c.handOver(ctx, t, cause); {
		case err != nil && cause.isStuck():
			return errors.Join(cause, err)
		case err != nil || c.job.isDone():
			return err
		case c.job != nil && cause.isStuck(): // it would hang here again and again
			return cause
		}
		resigned = nil
		if cause.isResignation() {
			resigned = t
			c.preemption.resigned = true
		}
	}
	return nil
}

// watch asks the store for hints until stop is called. With an id, they are those of the
// candidate; without, an onlooker's.
func (e *Election) watch(ctx context.Context, id string) (h *wakeup.Sleeper, stop func()) {
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	return &wakeup.Sleeper{On: e.machine, From: e.store.Watch(watching, e.candidate.Key, id)}, stop
}

// enter makes c the one run of the election.
func (e *Election) enter(c *candidacy) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.stopped:
		return ErrStopped
	case e.running != nil:
		return ErrAlreadyStarted
	}
	e.running = c
	return nil
}

// settleTimeout bounds how long a run that has ended waits for its last log
// records to be written, and for answers it gave up waiting for.
const settleTimeout = time.Second

// leave ends the run, once its store calls and notices have settled.
func (e *Election) leave(c *candidacy) {
	settle, cancel := e.machine.WithTimeout(context.Background(), min(settleTimeout, e.timing.ttl))
	defer cancel()
	c.withdrawKept(unconfirmedLimit)
	e.background.Wait() // each is bounded by timing.withdrawalTimeout
	e.announcements.flush(settle)
	e.leaseCalls.idle(settle)
	e.otherCalls.idle(settle)
	e.records.flush(settle)
	e.events.flush(settle)

	e.mu.Lock()
	e.running = nil
	e.mu.Unlock()
	close(c.done)
}

// answered notes that the store gave an answer, and what it warned of. An answer that took
// a heartbeat or longer ends no outage.
func (c *candidacy) answered(r *request) {
	state := r.state
	c.took = c.clock().since(r.sent)
	if c.took < c.timing.heartbeat && c.outage.end() {
		c.log(slog.LevelInfo, "the store answers again")
	}
	if !c.contacted && c.name.IsOdd() {
		c.log(slog.LevelWarn, "the election's name has a character that one doesn't see; before you correct it, stop all instances, since a rollout would make two leaders",
			slog.String("name", c.name.String()))
	}
	if ahead := time.Unix(0, r.sent.wall).Sub(state.Now); !c.contacted && !c.isShard() && !state.Now.IsZero() && ahead.Abs() > intervals.WrongClock+c.took {
		c.log(slog.LevelWarn, "the clock of this machine differs from the store's; who leads doesn't depend on it, but logs and schedules do",
			slog.Duration("ahead", ahead.Round(time.Second)))
	}
	c.contacted = true
	c.job.began(state.Now)
	c.withdrawKept(1) // more at once would get in the way of renewals
	if state.Warning != "" && state.Warning != c.warning {
		c.observe(Event{Kind: Warned, Term: state.Term, Err: errors.New(state.Warning)})
		c.log(slog.LevelWarn, "the store warns", slog.String("warning", state.Warning))
	}
	c.warning = state.Warning
}

// ask asks about the lease, and returns the answer to that or to an earlier request, nil if there is none yet.
func (c *candidacy) ask(ctx context.Context, next *request, patience time.Duration) (*request, error) {
	over, stop := c.machine.NewTimer(patience)
	defer stop()
	next.at = time.Now() // first: a pause between the two may only have observers believe in an earlier end
	next.sent = c.clock()
	answered, err := c.requests.ask(ctx, next, over)
	if answered == nil {
		return nil, c.causeOfSilence(err, c.clock().since(next.sent)-patience)
	}
	return answered, err
}

// causeOfSilence adds what this program has to do with it that there is no answer. It has waited longer than
// it wanted to by late.
func (c *candidacy) causeOfSilence(err error, late time.Duration) error {
	if pool, ok := c.store.(contract.Pooled); ok {
		if used := pool.UsedUp(); used > 0 {
			return fmt.Errorf("all %d connections of the client are in use: they wait for the store, as for a locked table, or the program has them and the election needs a client of its own: %w", used, err)
		}
	}
	if still := c.timing.stoodStill(max(late, c.waits.Longest())); still != nil {
		return fmt.Errorf("%w: %w", still, err)
	}
	return err
}
