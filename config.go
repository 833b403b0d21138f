package leaderelection

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/intervals"
	"example.com/leaderelection/internal/machine"
)

// The defaults of Config.
const (
	DefaultRedisKeyName      = "maplefile:leader:lock"
	DefaultRedisInfoKeyName  = "maplefile:leader:info"
	DefaultLockTTL           = 10 * time.Second
	DefaultHeartbeatInterval = 3 * time.Second
	DefaultRetryInterval     = 2 * time.Second
)

// MinLockTTL is the shortest LockTTL that Validate accepts: no round trip can
// be trusted to fit, several times over, into less.
const MinLockTTL = 100 * time.Millisecond

// Config says which election to take part in, as whom, and at what pace.
// Whatever is left empty (or, for durations, zero or negative) means its
// default. Candidates of one election should agree on all durations; where
// they don't, each honours the lease that the other was granted.
type Config struct {
	// RedisKeyName names the election: it is the key that holds the leader's
	// InstanceID. Instances with the same RedisKeyName compete with each other. No election begins under
	// a name with a character that one doesn't see, such as a line break at its end: Start refuses it.
	RedisKeyName string

	// RedisInfoKeyName is the key that holds the leader's LeaderInfo as JSON,
	// for readers outside this library. It must differ from RedisKeyName.
	RedisInfoKeyName string

	// LockTTL is how long a lease lasts without renewal. It bounds how long
	// nobody leads after a crash, and how long an outage of the store a leader
	// survives. At least MinLockTTL.
	LockTTL time.Duration

	// HeartbeatInterval is how often the leader renews its lease. Shorter
	// survives more lost renewals within a LockTTL and costs more commands.
	// Where fewer than two renewals would fit into a lease, the election uses
	// half of the lease instead, and logs it.
	HeartbeatInterval time.Duration

	// RetryInterval is how often a follower asks at the least, unless there are
	// hundreds: then each asks as many times 10ms apart as there are. It is no
	// measure of the failover time: followers are woken by a release, and wake
	// themselves when a lease ends. It is the longest wait after an error, and
	// how long an instance that resigned holds back. Like HeartbeatInterval, it is
	// taken for 10ms where it is shorter.
	RetryInterval time.Duration

	// InstanceID names this instance. It should be unique, and the default
	// (hostname and a random suffix) is; two that share a name are still never
	// both leader, but nobody can tell them apart.
	InstanceID string

	// Hostname is told to those who ask for the leader; os.Hostname() by default.
	Hostname string
}

// DefaultConfig returns the defaults, with InstanceID and Hostname left empty
// for Validate to fill in.
func DefaultConfig() *Config {
	return &Config{
		RedisKeyName:      DefaultRedisKeyName,
		RedisInfoKeyName:  DefaultRedisInfoKeyName,
		LockTTL:           DefaultLockTTL,
		HeartbeatInterval: DefaultHeartbeatInterval,
		RetryInterval:     DefaultRetryInterval,
	}
}

// NewConfig returns the defaults for the election of that name. Name it for the work, and for
// the environment where several share a Redis: "invoices", "staging:invoices". The leader is
// shown under the key of that name and ":info".
func NewConfig(name string) *Config {
	config := DefaultConfig()
	config.RedisKeyName, config.RedisInfoKeyName = name, name+":info"
	return config
}

// Validate fills in what is empty with its default, and sets a
// HeartbeatInterval that is not shorter than LockTTL to a third of it. It
// returns an error for what it cannot repair: the same name for both keys, or a
// LockTTL below MinLockTTL. New calls it on a copy of its own.
func (c *Config) Validate() error {
	c.RedisKeyName = cmp.Or(c.RedisKeyName, DefaultRedisKeyName)
	c.RedisInfoKeyName = cmp.Or(c.RedisInfoKeyName, DefaultRedisInfoKeyName)
	c.LockTTL = cmp.Or(max(0, c.LockTTL), DefaultLockTTL)
	c.HeartbeatInterval = cmp.Or(max(0, c.HeartbeatInterval), DefaultHeartbeatInterval)
	c.RetryInterval = cmp.Or(max(0, c.RetryInterval), DefaultRetryInterval)
	if c.HeartbeatInterval >= c.LockTTL {
		c.HeartbeatInterval = c.LockTTL / 3
	}
	if c.Hostname == "" {
		c.Hostname = hostname()
	}
	if c.InstanceID == "" {
		c.InstanceID = c.Hostname + "-" + randomHex(4)
	}

	if c.RedisKeyName == c.RedisInfoKeyName {
		return fmt.Errorf("leaderelection: RedisKeyName and RedisInfoKeyName are both %q: give each a name of its own", c.RedisKeyName)
	}
	if c.LockTTL < MinLockTTL {
		return fmt.Errorf("leaderelection: LockTTL is %v: use at least %v", c.LockTTL, MinLockTTL)
	}
	return nil
}

func hostname() string {
	name, err := os.Hostname()
	if err != nil || name == "" {
		return "unknown-host"
	}
	return name
}

func randomHex(bytes int) string {
	buffer := make([]byte, bytes)
	_, _ = rand.Read(buffer) // never fails since Go 1.24: it crashes the program instead
	return hex.EncodeToString(buffer)
}

// DefaultDrainTimeout is how long callbacks and work have to return after a
// term ended, where WithDrainTimeout does not say otherwise.
const DefaultDrainTimeout = 30 * time.Second

// Option changes what New makes.
type Option func(*settings)

// settings is what options change.
type settings struct {
	logger                *slog.Logger // nil for slog.Default() at each record: a program may set that later
	observer              Observer
	drainTimeout          time.Duration
	safetyMargin          time.Duration
	priority              int
	preempts              bool
	takesOver             bool
	due                   string
	location              *time.Location
	retryFailed           bool
	returnsOnDrainTimeout bool
	address               string
	about                 contract.About
}

// WithLogger sets where the election logs: one record for each change of state,
// none for each retry. slog.Default() by default. The handler may be slow: it
// runs apart from the election.
func WithLogger(logger *slog.Logger) Option {
	return func(s *settings) {
		if logger != nil {
			s.logger = logger
		}
	}
}

// WithObserver sets who is told of every event. Given more than once, all are.
func WithObserver(observer Observer) Option {
	return func(s *settings) {
		if observer == nil {
			return
		}
		if earlier := s.observer; earlier != nil {
			s.observer = ObserverFunc(func(event Event) { earlier.Observe(event); observer.Observe(event) })
			return
		}
		s.observer = observer
	}
}

// WithDrainTimeout sets how long callbacks and work have to return after a
// voluntary end (Stop, ctx, Resign), while the lease is still renewed. After it,
// the lease is left to expire and ErrDrainTimeout returned.
func WithDrainTimeout(timeout time.Duration) Option {
	return func(s *settings) { s.drainTimeout = timeout }
}

// WithReturnOnDrainTimeout has Lead, Start and Once return ErrDrainTimeout whenever callbacks or work outlast the
// drain timeout, so that the program can end and be started again. Without it they go on waiting, unless the work
// has called Progress: this instance takes part again once all has returned, and never if it hangs. Called
// again after that error, they wait in any case.
func WithReturnOnDrainTimeout() Option {
	return func(s *settings) { s.returnsOnDrainTimeout = true }
}

// WithSafetyMargin sets how long before the store lets a lease end the leader
// stops to lead; LockTTL/10 by default. It is the time in which work that was
// told to stop can do so before somebody else starts, and it makes up for clocks
// that run at slightly different rates. It must be shorter than half of LockTTL.
func WithSafetyMargin(margin time.Duration) Option {
	return func(s *settings) { s.safetyMargin = margin }
}

// mostPriority is as much as a store has to tell apart.
const mostPriority = 1000

// WithPriority has this instance preferred to those of a lower priority, which is 0 by
// default and from -1000 to 1000: among the candidates that are there when nobody leads,
// the highest wins. It is given a second for that, once; so a preferred candidate that
// hangs costs that much. A leader of lower priority leads on: see WithPreemption. After two
// terms in a row whose work ended at once, nobody is preferred for the next one.
//
// Some candidates can't be woken: on PostgreSQL without pgxlisten, or if their Redis user may not
// SUBSCRIBE. Where one of them takes part, its RetryInterval is added to that second, at most its LockTTL.
func WithPriority(priority int) Option {
	return func(s *settings) { s.priority = priority }
}

// WithPreemption has this instance, while it follows a leader of lower priority, ask
// that one to step down. The leader finishes its work first, as after Resign. An instance
// that has given the lead up does not ask before it has led again, and nobody asks a
// leader that an Operator has named.
//
// An instance may crash as soon as it leads. So after a preemption, this priority and lower ones wait a minute
// before the next, and twice as long each time, up to 32 minutes. That ends once this priority has led for a minute.
func WithPreemption() Option {
	return func(s *settings) { s.preempts = true }
}

// WithCrashTakeover has the leader succeeded at once when its process has died (killed, out of
// memory, a panic), by an instance on the same machine or in the same pod: another replica, or the
// same program that was started again. Without it, or by an instance elsewhere, the leader is
// succeeded when its lease has ended. Both instances need the option.
//
// A request that the dead process has sent may still be executed, beside the next leader's work:
// fencing tokens are for that. Its children count as a part of it, while they hold the files that
// they have inherited. Don't use it where processes or machines are restored from a snapshot of their
// memory (CRIU), or where the program closes files that it hasn't opened.
//
// It needs Linux 5.3. Elsewhere it does nothing, and logs that.
func WithCrashTakeover() Option {
	return func(s *settings) { s.takesOver = true }
}

// WithRetryFailed has Once begin a job again that was done, and has failed. Else a failed run
// is one like any other: the next comes at the next time.
func WithRetryFailed() Option {
	return func(s *settings) { s.retryFailed = true }
}

// WithDue says when a job is due, by the clock on the wall: "23:30" for PerDay, ":30" for PerHour, "Sun 23:30" for
// PerWeek, and "15 23:30" for PerMonth, with a day from 1 to 28. Its periods then begin at that time. So a run that
// is made up for at 08:00 is still yesterday's, and the store knows when the next one is overdue. A call of Once
// that comes more than 10 s earlier belongs to the period before. Once returns an error if the text doesn't suit it.
func WithDue(due string) Option {
	return func(s *settings) { s.due = due }
}

// WithLocation sets the time zone of PerDay, PerWeek, PerMonth and WithDue; time.Local by default. Use that of the
// scheduler that calls Once.
func WithLocation(location *time.Location) Option {
	return func(s *settings) { s.location = location }
}

// WithAddress says where others reach this instance while it leads, such as the URL to which they forward
// requests: it is LeaderInfo.Address wherever one asks who leads. Any other text will do, of 1 KB at most.
func WithAddress(address string) Option {
	return func(s *settings) { s.address = address }
}

// longestAddress is in bytes. It is stored with the lease, and written with each heartbeat.
const longestAddress = 1024

func newSettings(lockTTL time.Duration, opts []Option) (settings, error) {
	s := settings{
		drainTimeout: DefaultDrainTimeout,
		safetyMargin: intervals.Margin(lockTTL),
		about:        contract.About{Program: machine.Program()},
	}
	for _, opt := range opts {
		if opt != nil {
			opt(&s)
		}
	}
	if s.drainTimeout <= 0 {
		return s, fmt.Errorf("leaderelection: WithDrainTimeout(%v): use a time greater than zero", s.drainTimeout)
	}
	if s.safetyMargin <= 0 || s.safetyMargin >= lockTTL/2 {
		return s, fmt.Errorf("leaderelection: WithSafetyMargin(%v): use more than zero and less than half of LockTTL (%v)", s.safetyMargin, lockTTL/2)
	}
	if s.priority < -mostPriority || s.priority > mostPriority {
		return s, fmt.Errorf("leaderelection: WithPriority(%d): use a number from %d to %d", s.priority, -mostPriority, mostPriority)
	}
	if len(s.address) > longestAddress {
		return s, fmt.Errorf("leaderelection: WithAddress: %d bytes: use at most %d", len(s.address), longestAddress)
	}
	if !utf8.ValidString(s.address) || strings.ContainsFunc(s.address, unicode.IsControl) {
		return s, fmt.Errorf("leaderelection: WithAddress(%q): use text without control characters, such as line breaks", s.address)
	}
	return s, nil
}
