package leaderelection

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/keyname"
	"example.com/leaderelection/internal/machine"
)

// LeaderElection is what a program needs of an election: take part in it, and
// know whether it leads. Use *Election, which implements it. The interface is for your own
// tests, as is leaderelectiontest.Fake.
//
// Every method is safe for concurrent use.
type LeaderElection interface {
	// Start takes part in the election with ctx's lifetime. It blocks, and
	// returns nil after ctx ends or Stop, and an error for what retrying
	// cannot mend.
	Start(ctx context.Context) error

	// IsLeader reports whether this instance leads at this very moment. It
	// asks nobody: it compares the clock with the lease's deadline.
	IsLeader() bool

	// GetLeaderID asks the store for the leader's InstanceID; "" when nobody
	// leads.
	GetLeaderID() (string, error)

	// GetLeaderInfo asks the store who leads; ErrNoLeader when nobody does.
	GetLeaderInfo() (*LeaderInfo, error)

	// OnBecomeLeader registers a callback for the beginning of each term.
	// Several may be registered; they run in that order, one after another.
	OnBecomeLeader(callback func())

	// OnLoseLeadership registers a callback for the end of each term. When it
	// runs, IsLeader already answers false.
	OnLoseLeadership(callback func())

	// Stop ends the candidacy, and releases the lease once the work has
	// ended. It is idempotent, and safe before Start and after it.
	Stop() error

	// GetInstanceID returns the name under which this instance takes part.
	GetInstanceID() string
}

// Participant is a LeaderElection that also tells a program when to work. *Election
// implements it, and leaderelectiontest.Fake for unit tests.
type Participant interface {
	LeaderElection

	Lead(ctx context.Context, work func(ctx context.Context) error) error
	Once(ctx context.Context, per time.Duration, work func(ctx context.Context) error) (Run, error)
	Term() int64
	LeaseRemaining() time.Duration
	Resign(ctx context.Context) error
	Leader(ctx context.Context) (*LeaderInfo, error)
	AwaitLeader(ctx context.Context) (*LeaderInfo, error)
}

// LeaderInfo describes the leader, as the store knows it. All times are of the
// store's clock, which is the same for every reader.
type LeaderInfo struct {
	InstanceID    string    `json:"instance_id"`
	Hostname      string    `json:"hostname"`
	StartedAt     time.Time `json:"started_at"`     // when this term began
	LastHeartbeat time.Time `json:"last_heartbeat"` // the last renewal the store confirmed
	Term          int64     `json:"term"`           // the fencing token; 0 where the leader is a program that has none

	Address string `json:"address,omitempty"` // where to reach it: see WithAddress

	contract.About
}

// Election takes part in one election as one candidate. New makes it; it is
// ready for use at once, and nothing runs until Start or Lead. All methods are
// safe for concurrent use.
type Election struct {
	settings
	store     contract.Store
	candidate contract.Candidate
	name      keyname.Name // what is odd about candidate.Key
	timing    timing
	machine   machine.Machine // what this process runs on; replaced by tests

	confirmLease  <-chan struct{} // see hooks.Hooks; nil if the work cannot be frozen
	workMayRemain func() bool     // see hooks.Hooks; may be nil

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
	warned     bool          // of the config
	otherTTL   time.Duration // the last one of a leader that it has warned of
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
	store, internal := hooks.Detach(store)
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
		name:       keyname.Of(own.RedisKeyName, DefaultRedisKeyName),
		leaseCalls: make(calls, leaseCalls),
		otherCalls: make(calls, otherCalls),

		confirmLease:  internal.ConfirmLease,
		workMayRemain: internal.WorkMayRemain,

		candidate: contract.Candidate{
			Key:      own.RedisKeyName,
			InfoKey:  own.RedisInfoKeyName,
			ID:       own.InstanceID,
			Hostname: own.Hostname,
			TTL:      own.LockTTL,
			Retry:    own.RetryInterval,
			Priority: settings.priority,
			Address:  settings.address,
			About:    settings.about,
			Sharding: internal.Sharding,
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
	e.runOn(cmp.Or[machine.Machine](internal.Machine, machine.Real{}))
	if e.takesOver && e.candidate.Process == "" {
		e.log(slog.LevelWarn, "WithCrashTakeover does nothing here: it needs Linux 5.3, /proc and abstract sockets")
	}
	if own.RedisInfoKeyName == DefaultRedisInfoKeyName && own.RedisKeyName != DefaultRedisKeyName {
		e.log(slog.LevelWarn, "RedisInfoKeyName is the default: other elections may announce their leaders there too; use NewConfig, or give it a name of its own")
	}
	return e, nil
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

// The questions that only the store can answer. Anybody may ask, candidate or
// not, before Start and after it.

// Leader asks the store who leads: ErrNoLeader when nobody does. It blocks until
// the store answers or ctx ends. An election asks one question at a time: who needs
// the answer for each request keeps it for a moment. Right after a crash the answer is still the
// leader that crashed: the store knows no better until its lease ends.
func (e *Election) Leader(ctx context.Context) (*LeaderInfo, error) {
	return e.readLeader(ctx)
}

// GetLeaderInfo is Leader within LockTTL.
func (e *Election) GetLeaderInfo() (*LeaderInfo, error) {
	ctx, cancel := e.machine.WithTimeout(context.Background(), e.timing.ttl)
	defer cancel()
	return e.Leader(ctx)
}

// GetLeaderID returns the InstanceID of the leader, "" when nobody leads. It
// blocks until the store answers, for LockTTL at most.
func (e *Election) GetLeaderID() (string, error) {
	info, err := e.GetLeaderInfo()
	switch {
	case errors.Is(err, ErrNoLeader):
		return "", nil
	case err != nil:
		return "", err
	default:
		return info.InstanceID, nil
	}
}

// AwaitLeader blocks until somebody leads and returns who: for programs that are
// ready only then. A store that cannot be reached is asked again, until ctx
// ends; the error then tells both. A *ConfigurationError is returned at once.
func (e *Election) AwaitLeader(ctx context.Context) (*LeaderInfo, error) {
	const none = -1
	return e.awaitLeaderAfter(ctx, none)
}

func (e *Election) isShard() bool { return e.candidate.Sharding.Of != "" }

func (e *Election) runOn(m machine.Machine) {
	e.machine, e.timing.random = m, m.Random
	if e.takesOver {
		e.candidate.Process = m.Process()
	}
}
