package leaderelection

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/watchdog"
)

// term is one unbroken leadership of this instance: from winning the lease until
// everything that was done in its name has returned.
type term struct {
	granted contract.Lease // as the store knows it

	// lease is the same as this instance believes in it. It belongs to the candidacy's
	// goroutine. While the term leads, Election.current is the same pointer.
	lease       *lease
	sent        instant   // when the bid was sent
	confirmedAt time.Time // when the request was sent from which the first lease counts, for observers
	nextRenewal instant

	// ending is done once the term is asked to end, with the first reason given.
	ending       context.Context
	cancelEnding context.CancelCauseFunc

	// work is what Lead's work sees; it is cancelled once IsLeader is false. It is nil
	// where there is none.
	work       *workContext
	cancelWork context.CancelCauseFunc

	workDone chan struct{}      // closed when work has returned
	watchdog *watchdog.Watchdog // of work; nil where there is none

	ended   instant         // when handOver took the lead away; zero before
	drained context.Context // done when callbacks and work have returned; nil before handOver

	// released is done when the lease is released, or left to expire.
	released    context.Context
	setReleased context.CancelFunc
	handover    error // ErrDrainTimeout or nil; set before released

	// failed is done once there was a panic or an error that ends not the term only, but the candidacy. The
	// first one is its cause.
	failed    context.Context
	setFailed context.CancelCauseFunc
}

// newTerm lets a term begin, of a lease that was granted by a request sent at sent. It
// ends when run ends. There is nothing to do in it yet: see prepareWork.
func newTerm(run context.Context, t *term, timing timing, sent instant) *term {
	t.sent, t.nextRenewal = sent, timing.firstRenewal(sent)
	t.cancelWork, t.workDone = func(error) {}, closed
	t.lease = &lease{owner: t, deadline: timing.deadline(sent)}
	t.ending, t.cancelEnding = context.WithCancelCause(run)
	t.released, t.setReleased = context.WithCancel(context.Background())
	t.failed, t.setFailed = context.WithCancelCause(context.Background())
	return t
}

// prepareWork makes the ctx of Lead's work. work must not learn of the end before
// IsLeader answers false, so it is not a child of run: it only inherits the values,
// which the caller of Lead put there.
func (t *term) prepareWork(run context.Context, e *Election) {
	inner, cancel := context.WithCancelCause(context.WithoutCancel(run))
	t.workDone = make(chan struct{})
	t.cancelWork = cancel
	t.watchdog = watchdog.New(t.ending, e.machine, func() { t.end(TermError{Reason: contract.ReasonStuck}) })
	t.work = &workContext{
		Context: t.watchdog.In(ContextWithTerm(inner, t.granted.Term)),
		run:     run,
		lapsed:  func() bool { l := e.dropIfLapsed(); return l == nil || l.owner != t },
		cancel:  func() { cancel(t.cause()) },
	}
}

// closed is the channel of what is over already.
var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// handedOver reports whether the term has been taken from the leader: renewals then
// only keep others out while it steps down.
func (t *term) handedOver() bool { return t.ended != instant{} }

// end asks the term to end. The first reason given counts.
func (t *term) end(why TermError) {
	why.of = t
	t.cancelEnding(&why)
}

// cause is why the term ends or ended.
func (t *term) cause() *TermError {
	cause := context.Cause(t.ending)
	if own, ok := cause.(*TermError); ok && own.of == t { //nolint:errorlint // it was given as it is
		return own
	}
	if cause == nil {
		return &TermError{Reason: contract.ReasonExpired} // nobody asked for the end, so the clock brought it
	}
	return &TermError{Reason: contract.ReasonStopped} // Stop, or the ctx of Start ended, with whatever cause of its own
}

// hasReturned reports whether the term has ended since its work returned, and that does not end the candidacy.
func (t *term) hasReturned() bool {
	reason := t.cause().Reason
	return reason == contract.ReasonFinished || reason == contract.ReasonFailed && t.failed.Err() == nil
}

// fail ends the term, and the candidacy after it, with err.
func (t *term) fail(err error) {
	t.setFailed(err)
	t.end(TermError{Reason: contract.ReasonFailed, Err: err})
}

// workContext is the ctx given to work. Its Err compares the clock with the
// lease like IsLeader does, so that after a pause it is as truthful: the timer
// that cancels it may fire only later (F01).
type workContext struct {
	context.Context
	run    context.Context
	lapsed func() bool
	cancel func()
}

// Deadline is that of the ctx given to Lead.
func (c *workContext) Deadline() (time.Time, bool) { return c.run.Deadline() }

// Err returns nil for as long as the term leads. What it finds lapsed it takes
// away, like IsLeader: neither may come back when the clock is set back (F03).
func (c *workContext) Err() error {
	if c.Context.Err() == nil && c.lapsed() {
		c.cancel()
	}
	return c.Context.Err()
}

type termKey struct{}

// ContextWithTerm returns a ctx from which TermFromContext reads term. Lead makes
// one for work; tests of code that reads the term make their own.
func ContextWithTerm(ctx context.Context, term int64) context.Context {
	return context.WithValue(ctx, termKey{}, term)
}

// TermFromContext returns the term, the fencing token, in whose name work runs.
// Hand it to every resource that can refuse a lower one than it has seen.
func TermFromContext(ctx context.Context) (term int64, ok bool) {
	term, ok = ctx.Value(termKey{}).(int64)
	return term, ok
}

// Progress is a sign of life from the work whose ctx this is, and promises the next one within that time. If none
// comes, the work hangs: its term ends with ErrStuck, at most 2 s later, and other instances go first.
//
//	for ctx.Err() == nil {
//		leaderelection.Progress(ctx, time.Minute) // longer than the longest round
//		runOneRound(ctx)
//	}
//
// Call it where the work itself goes on: a goroutine of its own would go on when the work hangs. Call it
// whether or not a round has succeeded: a database that is away is away for the next leader, too. Before a long
// step, give a longer time; 0 promises nothing until the next call. Time in which the whole process
// stands still doesn't count. Work that never calls Progress is not watched.
//
// Only the end of the process stops work that ignores its ctx. So if work that has called Progress outlasts the
// drain timeout, Lead returns ErrDrainTimeout, as with WithReturnOnDrainTimeout. End the program then.
//
// ctx may be derived from that of Lead, Once or Acquire; of nested elections, the innermost gets the sign. With
// any other ctx, Progress does nothing. It never blocks, and is safe for concurrent use: the latest call counts.
func Progress(ctx context.Context, within time.Duration) { watchdog.Feed(ctx, within) }

// sureLease returns the lease by which this instance leads now: nil if there is none, or if it is in doubt.
func (e *Election) sureLease() *lease {
	if l := e.dropIfLapsed(); l != nil && !l.inDoubt() {
		return l
	}
	return nil
}

// dropIfLapsed takes the lease away and ends its term if it has lapsed by either clock. It returns the lease
// that is left, which may be in doubt. A lease that waited for its timer could come back when the clock
// is set back (F03).
func (e *Election) dropIfLapsed() *lease {
	for {
		l := e.current.Load()
		if l == nil {
			return nil
		}
		now := e.clock()
		held := l.keptOrDoubtedAt(now, e.confirmLease != nil)
		if held == l || e.current.CompareAndSwap(l, held) {
			if held == nil {
				l.owner.end(l.lapsedAt(now, e.timing))
			}
			return held
		}
	}
}

// clock reads both clocks of the machine.
func (e *Election) clock() instant {
	mono, wall := e.machine.Clocks()
	return instant{mono: mono, wall: wall}
}
