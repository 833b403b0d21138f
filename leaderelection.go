package leaderelection

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
)

// Election takes part in one election as one candidate. New makes it; it is
// ready for use at once, and nothing runs until Start or Lead. All methods are
// safe for concurrent use.
type Election struct {
	settings
	store     contract.Store
	candidate contract.Candidate
	name      oddName // what is odd about candidate.Key
	timing    timing
	machine   machine.Machine // what this process runs on; replaced by tests
	doubts    chan struct{}   // gets an element when work was frozen, and the store is to be asked; nil if it can't be

	// current is the lease by which this instance leads, nil when it doesn't. It
	// is the one truth behind IsLeader; whoever finds it lapsed takes it away.
	current atomic.Pointer[lease]

	callbacks       callbacks
	records, events queue // for the log handler and the observer
	leaseCalls      calls
	otherCalls      calls
	background      sync.WaitGroup // withdrawals that nothing waits for
	announcements   queue
	announceFailing bool // belongs to announcements, which are one at a time

	mu      sync.Mutex
	running *candidacy
	stopped bool

	// What outlasts a candidacy, and belongs to the one that runs.
	contacted  bool          // the store has given an answer
	seenTerm   int64         // the highest that this instance has heard of
	seenTTL    time.Duration // the longest of that term's lease
	last       *term         // the last term of this instance; nil before the first
	unfinished *term         // of an earlier run, whose callbacks or work outlasted the drain timeout
}

// New makes an Election over store. A nil config means DefaultConfig; New
// validates and keeps a copy. It asks nobody: whether the store can be reached
// shows at Start.
func New(store contract.Store, config *Config, opts ...Option) (*Election, error) {
	if store == nil {
		return nil, errors.New("leaderelection: New needs a Store: redisstore.New(client), for one")
	}
	if config == nil {
		config = DefaultConfig()
	}
	own := *config
	if err := own.Validate(); err != nil {
		return nil, err
	}
	settings, err := newSettings(own.LockTTL, opts)
	if err != nil {
		return nil, err
	}
	e := &Election{
		settings:   settings,
		store:      store,
		name:       nameOf(own.RedisKeyName),
		leaseCalls: make(calls, leaseCalls),
		otherCalls: make(calls, otherCalls),
		candidate: contract.Candidate{
			Key:      own.RedisKeyName,
			InfoKey:  own.RedisInfoKeyName,
			ID:       own.InstanceID,
			Hostname: own.Hostname,
			TTL:      own.LockTTL,
			Retry:    own.RetryInterval,
			Priority: settings.priority,
			Address:  settings.address,
		},
	}
	if err := store.Check(e.candidate); err != nil {
		return nil, err
	}
	var shortened bool
	if e.timing, shortened = newTiming(&own, settings.safetyMargin); shortened {
		e.log(slog.LevelWarn, "HeartbeatInterval leaves no room for a second renewal within a lease; using a shorter one",
			slog.Duration("configured", own.HeartbeatInterval), slog.Duration("used", e.timing.heartbeat))
	}
	e.runOn(machine.Real{})
	if e.takesOver && e.candidate.Process == "" {
		e.log(slog.LevelWarn, "WithCrashTakeover does nothing here: it needs Linux 5.3, /proc and abstract sockets")
	}
	if own.RedisInfoKeyName == DefaultRedisInfoKeyName && own.RedisKeyName != DefaultRedisKeyName {
		e.log(slog.LevelWarn, "RedisInfoKeyName is the default: other elections may announce their leaders there too; use NewConfig, or give it a name of its own")
	}
	return e, nil
}

// Lead takes part in the election, and runs work for as long as this instance
// leads, once for each term. When the term ends, the ctx given to work ends with
// the reason as its context.Cause (ErrLeaseExpired, ErrDeposed, ErrResigned,
// ErrStopped), and the lease is released only after work has returned.
//
// If work returns nil by itself, somebody else has the next turn, and this instance goes on
// as a candidate. No instance begins within a RetryInterval of the last beginning, nor within
// longer and longer times while work returns at once. If it returns an error, Lead releases the lease
// and returns that error: this instance then takes part no more. To go on after an error, log it and
// return nil. What it returns after its ctx had ended is returned
// only if Lead ends anyway, and logged otherwise; an error that only says that the
// ctx has ended counts as none. Everything else is as with Start.
//
// The ctx's Err compares the clock with the lease at every call, as IsLeader does;
// that of a ctx derived from it tells of the end when the timer has fired.
//
// work must return when its ctx ends, and must not call Stop or Resign and wait
// for them: they wait for work. TermFromContext tells it its fencing token.
func (e *Election) Lead(ctx context.Context, work func(ctx context.Context) error) error {
	if work == nil {
		return errors.New("leaderelection: Lead needs work to do; use Start to take part without")
	}
	return e.run(ctx, work, nil)
}

// Start takes part in the election. It blocks, and returns nil after ctx ended
// or Stop was called, when the lease has been released. What makes it return
// an error:
//   - *ConfigurationError: the store's first answer showed that retrying cannot help;
//   - *PanicError: a callback panicked;
//   - ErrDrainTimeout: callbacks had not returned within the drain timeout;
//   - one that says that the program has closed the store's client;
//   - ErrAlreadyStarted: Start or Lead is running;
//   - ErrStopped: Stop had been called before.
//
// A store that cannot be reached is none of them: Start goes on trying, and says
// so. Start may be called again once it has returned, unless Stop was called.
func (e *Election) Start(ctx context.Context) error {
	return e.run(ctx, nil, nil)
}

// IsLeader reports whether this instance leads at this moment. It takes no lock,
// allocates nothing and asks nobody; it is meant to be called as often as one
// likes. No answer holds for longer than the moment it was given in: see the
// package documentation for what that means.
func (e *Election) IsLeader() bool { return e.sureLease() != nil }

// Term returns the fencing token of the current term while IsLeader, else 0.
func (e *Election) Term() int64 {
	if l := e.sureLease(); l != nil {
		return l.owner.granted.Term
	}
	return 0
}

// LeaseRemaining returns for how long this instance still leads if it can't renew its lease;
// 0 if it doesn't lead.
func (e *Election) LeaseRemaining() time.Duration {
	if l := e.sureLease(); l != nil {
		return l.remaining(e.clock())
	}
	return 0
}

// GetInstanceID returns the name under which this instance takes part.
func (e *Election) GetInstanceID() string { return e.candidate.ID }

// OnBecomeLeader registers a callback that runs when a term begins, after those
// registered earlier. If this instance leads already, it runs promptly. It runs
// apart from the election and may block, but the next term waits for it. One that
// has not begun when the term ends does not run in that term: so give slow
// preparations a callback of their own, before the one that starts the work. Else
// the work may start when the lose callbacks have run already.
func (e *Election) OnBecomeLeader(callback func()) {
	if callback != nil {
		e.callbacks.onBecome(callback)
	}
}

// OnLoseLeadership registers a callback that runs when a term ends, after those
// registered earlier. By then IsLeader is false and the become callbacks have
// returned, or had the safety margin to do so. If the term ended before the first
// of those could begin, it does not run either. On a voluntary end the lease is
// released only after the callback has returned: to exit in it keeps everybody
// waiting for the lease's end.
func (e *Election) OnLoseLeadership(callback func()) {
	if callback != nil {
		e.callbacks.onLose(callback)
	}
}

// Resign gives the current term up and stays a candidate, which sits out one
// RetryInterval so that others have the first chance. It blocks until the lease
// has been released, at most until ctx ends or the drain timeout has passed
// (ErrDrainTimeout). ErrNotLeader says that there was nothing to give up.
func (e *Election) Resign(ctx context.Context) error {
	l := e.sureLease()
	if l == nil {
		return ErrNotLeader
	}
	l.owner.end(TermError{Reason: contract.ReasonResigned})
	select {
	case <-l.owner.released.Done():
		return l.owner.handover
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Stop ends the candidacy for good, and blocks until Start has returned: work
// and callbacks have ended and the lease is released. It returns
// ErrDrainTimeout if they had not ended within the drain timeout, which is also
// what happens when a callback or work calls it and waits. It is idempotent, and
// safe before Start and after it.
func (e *Election) Stop() error { return e.Shutdown(context.Background()) }

// Shutdown is Stop, but returns the error of ctx if that ends first. The candidacy ends all the same.
func (e *Election) Shutdown(ctx context.Context) error {
	e.mu.Lock()
	e.stopped = true
	c := e.running
	works := c == nil && e.unfinished != nil && e.unfinished.drained.Err() == nil // of a Start that waited no longer
	e.mu.Unlock()
	switch {
	case works:
		return ErrDrainTimeout
	case c == nil:
		return nil
	}
	c.stop(ErrStopped)
	select {
	case <-c.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	if errors.Is(c.err, ErrDrainTimeout) {
		return ErrDrainTimeout
	}
	return nil
}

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
		held := l.keptOrDoubtedAt(now, e.doubts != nil)
		if held == l || e.current.CompareAndSwap(l, held) {
			if held == nil {
				l.owner.end(l.lapsedAt(now))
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

func (e *Election) runOn(m machine.Machine) {
	e.machine, e.timing.random = m, m.Random
	if e.takesOver {
		e.candidate.Process = m.Process()
	}
}

func init() {
	machine.Replace = func(election any, with machine.Machine) {
		election.(*Election).runOn(with)
	}
	machine.Freezes = func(election any) chan<- struct{} {
		doubts := make(chan struct{}, 1)
		election.(*Election).doubts = doubts
		return doubts
	}
}
