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

// candidacy is the state of one call of Election.Start, Election.Lead or Election.Once. The calling
// goroutine owns all fields except done and err.
type candidacy struct {
	*Election
	caller context.Context // the context passed to Start, Lead or Once
	work   func(context.Context) error
	job    *job // nil unless the call is Once

	requests    requests             // bids or renewals in flight
	unconfirmed unconfirmed          // bids that may have been granted
	sleeper     *wakeup.Sleeper      // sleeps until a timeout or a notification from the store
	latency     time.Duration        // of the last response; raised when a bid times out
	cpuWaits    machine.SchedLatency // how long this process has waited for a CPU
	outage      outage
	warning     string // the store's last warning
	candidates  int    // the number of candidates, as last reported by the store

	// State used while following.
	pacer         bidPacer
	following     following    // the leader as last reported in events and logs
	leaderProcess processWatch // set if the leader runs on this machine
	preemption    preemption
	pollingOnly   bool // the store last reported that notifications do not work

	stop context.CancelCauseFunc
	done chan struct{} // closed when the call returns
	err  error         // the call's result; set before done is closed
}

func (c *candidacy) observe(event Event) {
	if c.job != nil {
		event.Per = c.job.Per
	}
	c.Election.observe(event)
}

// run participates in the election until ctx is canceled, Stop is called, a permanent error occurs
// or the job, if there is one, is done.
func (e *Election) run(ctx context.Context, work func(context.Context) error, j *job) error {
	caller := ctx
	if j == nil { // a job finishes, so its requests can stay in the caller's trace
		ctx = untraced{ctx}
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	c := &candidacy{Election: e, caller: caller, work: work, job: j, stop: stop, done: make(chan struct{}), requests: requests{slots: e.leaseSlots}}
	if err := e.enter(c); err != nil {
		return err
	}
	defer e.leave(c)
	e.warnAboutConfig()
	c.err = c.loop(ctx)
	c.reportExit(context.Cause(ctx))
	return c.err
}

// longLockTTL is the threshold above which a LockTTL is probably a typo.
const longLockTTL = time.Hour

// warnAboutConfig logs, once per Election, the settings that can harm other instances. Shards skip
// this, because the balancer's election logs the same warnings for the whole group.
func (e *Election) warnAboutConfig() {
	if e.warnedAboutConfig || e.isShard() {
		return
	}
	e.warnedAboutConfig = true
	if e.candidate.Key == DefaultRedisKeyName {
		e.log(slog.LevelWarn, "election has the default name, which other programs may share; stop all instances before renaming it, or there will be two leaders")
	}
	if e.timing.ttl > longLockTTL {
		e.log(slog.LevelWarn, "LockTTL is over an hour; a crash or a store restart can leave no leader for that long", slog.Duration("ttl", e.timing.ttl))
	}
}

// reportExit logs why this instance left the election, and notifies the observer. Many programs run
// Start or Lead in a goroutine and ignore the result. Without this report, they would never learn
// that the call failed, or that its context was canceled too early.
func (c *candidacy) reportExit(cause error) {
	switch {
	case c.err == nil && c.job == nil && !c.isShard(): // for shards, the balancer's election logs this once
		c.log(slog.LevelInfo, "left the election", slog.Any("cause", cause))
	case c.err != nil && c.job == nil:
		c.log(slog.LevelError, "left the election", slog.Any("error", c.err))
	}
	if c.err != nil {
		c.observe(Event{Kind: GaveUp, Err: c.err})
	} else if c.job == nil {
		c.observe(Event{Kind: Left, Err: cause})
	}
	switch {
	case errors.Is(c.err, ErrDrainTimeout) || !c.job.isDone():
		// After a drain timeout, the work may still write to c.job, so it must not be read.
	case c.job.run.Unnoted && c.job.run.Here:
		c.log(slog.LevelWarn, "job finished, but its completion may not have been recorded; another instance may run it again", slog.Int64("term", c.job.run.Term))
	default:
		c.observe(Event{Kind: JobDone, Term: c.job.run.Term, Run: &c.job.run})
	}
}

// loop is the main loop of the election: campaign, lead, hand over, and campaign again regardless
// of why the term ended (F32 in docs/design/failures.md).
func (c *candidacy) loop(ctx context.Context) error {
	if t := c.unfinished; t != nil {
		err := c.awaitDrained(ctx, t, nil)
		if c.unfinished != nil {
			return err
		}
		if err != nil { // the error belongs to an earlier candidacy, and must not end this one
			c.logLateError(t, err)
		}
	}
	if c.job != nil && c.unrecorded.covers(c.job.at(c.clock()), time.Unix(0, c.clock().wall)) {
		c.job.run = c.unrecorded.run
		c.job.run.Here = false
		return nil
	}
	var stopWatching func()
	c.sleeper, stopWatching = c.watch(ctx, c.candidate.ID)
	defer stopWatching()
	c.sleeper.ConfirmLease = c.confirmLease

	var resigned *term
	for ctx.Err() == nil {
		t, err := c.campaign(ctx, resigned) // blocks until elected
		if t == nil && (ctx.Err() != nil || c.job.isDone()) {
			return nil
		}
		if err != nil {
			return err
		}
		cause := c.lead(t) // blocks until the term ends
		if cause.isStuck() {
			c.demotedUntil = c.clock().plus(demotion(cause.missed))
		}
		switch err := c.handOver(ctx, t, cause); {
		case err != nil && cause.isStuck():
			return errors.Join(cause, err)
		case err != nil || c.job.isDone():
			return err
		case c.job != nil && cause.isStuck(): // retrying on this instance would hang again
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

// watch subscribes to the store's notifications, and returns a Sleeper that they wake. The
// subscription lasts until stop is called. If id is not empty, it covers the notifications for the
// candidate with that ID. Otherwise it covers every grant and release of the lease.
func (e *Election) watch(ctx context.Context, id string) (sleeper *wakeup.Sleeper, stop func()) {
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	return &wakeup.Sleeper{Machine: e.machine, Notifications: e.store.Watch(watching, e.candidate.Key, id)}, stop
}

// enter registers c as the election's only running candidacy.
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

// settleTimeout bounds how long an ending candidacy waits for its last log records to be written
// and for abandoned store calls to return.
const settleTimeout = time.Second

// leave unregisters the candidacy, after waiting briefly for its store calls, logs and events.
func (e *Election) leave(c *candidacy) {
	settle, cancel := e.machine.WithTimeout(context.Background(), min(settleTimeout, e.timing.ttl))
	defer cancel()
	c.withdrawPending(unconfirmedLimit)
	e.background.Wait() // each is bounded by timing.withdrawalTimeout
	e.asyncCalls.flush(settle)
	e.leaseSlots.awaitIdle(settle)
	e.otherSlots.awaitIdle(settle)
	e.logs.flush(settle)
	e.events.flush(settle)

	e.mu.Lock()
	e.running = nil
	e.mu.Unlock()
	close(c.done)
}

// recordResponse updates the candidacy's state after a successful response from the store, and logs
// any new warnings. If the store was considered unavailable, it counts as available again only if
// the response took less than a heartbeat interval.
func (c *candidacy) recordResponse(r *request) {
	state := r.state
	c.latency = c.clock().since(r.sent)
	if c.latency < c.timing.heartbeat && c.outage.end() {
		c.log(slog.LevelInfo, "store is available again")
	}
	if !c.contacted && c.name.IsOdd() {
		c.log(slog.LevelWarn, "election name contains an invisible character; stop all instances before correcting it, because a rolling update would elect two leaders",
			slog.String("name", c.name.String()))
	}
	if ahead := time.Unix(0, r.sent.wall).Sub(state.Now); !c.contacted && !c.isShard() && !state.Now.IsZero() && ahead.Abs() > intervals.SkewWarningThreshold+c.latency {
		c.log(slog.LevelWarn, "local clock differs from the store's clock; this affects logs and schedules, but not leadership",
			slog.Duration("ahead", ahead.Round(time.Second)))
	}
	c.contacted = true
	c.job.firstContact(state.Now)
	c.withdrawPending(1) // more concurrent withdrawals would delay renewals
	if state.Warning != "" && state.Warning != c.warning {
		c.observe(Event{Kind: Warned, Term: state.Term, Err: errors.New(state.Warning)})
		c.log(slog.LevelWarn, "store reported a warning", slog.String("warning", state.Warning))
	}
	c.warning = state.Warning
}

// send sends a request about the lease and waits up to timeout. It returns the first request that
// completes, which can be an earlier one, or nil if none does.
func (c *candidacy) send(ctx context.Context, next *request, timeout time.Duration) (*request, error) {
	expired, stop := c.machine.NewTimer(timeout)
	defer stop()
	// Read this first: if the process is paused between the two reads, observers can then only
	// underestimate the lease.
	next.at = time.Now()
	next.sent = c.clock()
	answered, err := c.requests.send(ctx, next, expired)
	if answered == nil {
		return nil, c.explainTimeout(err, c.clock().since(next.sent)-timeout)
	}
	return answered, err
}

// explainTimeout takes the error of a request that got no response, and adds an explanation if the
// likely cause is in this process: the connection pool is exhausted, or the process was paused. The
// late argument is how much longer than its timeout the caller actually waited.
func (c *candidacy) explainTimeout(err error, late time.Duration) error {
	if pool, ok := c.store.(contract.Pooled); ok {
		if used := pool.UsedUp(); used > 0 {
			return fmt.Errorf("all %d connections in the client's pool are in use; give the election its own client, or check whether the connections are blocked, for example by a locked table: %w", used, err)
		}
	}
	if paused := c.timing.pausedError(max(late, c.cpuWaits.Longest())); paused != nil {
		return fmt.Errorf("%w: %w", paused, err)
	}
	return err
}
