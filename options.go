package leaderelection

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/timing"
)

// DefaultDrainTimeout is the default limit on how long an election waits for callbacks and work to
// return after a term has ended. Change it with [WithDrainTimeout].
const DefaultDrainTimeout = 30 * time.Second

// Option configures an [Election]. Pass options to [New].
type Option func(*settings)

// settings holds the values that options set.
type settings struct {
	logger               *slog.Logger // nil means slog.Default(), which the program may set later
	observer             Observer
	drainTimeout         time.Duration
	finishTimeout        *time.Duration // nil means a third of drainTimeout
	safetyMargin         time.Duration
	priority             int
	preempt              bool
	crashTakeover        bool
	schedule             Schedule
	due                  string
	location             *time.Location
	retryFailed          bool
	returnOnDrainTimeout bool
	address              string
	about                contract.About
}

// WithLogger sets the election's logger, which defaults to [slog.Default]. The election logs each
// change of state, but not each retry. The handler runs on a separate goroutine, so a slow handler
// does not delay the election. Only the OnLoseLeadership callbacks wait for it, for up to 10 ms, so
// that the end of the term is logged even if they exit the program.
func WithLogger(logger *slog.Logger) Option {
	return func(s *settings) {
		if logger != nil {
			s.logger = logger
		}
	}
}

// WithObserver adds an observer that receives every [Event]. If the option is used more than once,
// all observers receive the events.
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

// WithDrainTimeout sets how long callbacks and work may take to return after a term has ended
// voluntarily. The default is [DefaultDrainTimeout]. After the timeout, the work's [LeaseContext] is
// canceled, and a call that is leaving the election returns [ErrDrainTimeout].
//
// The lease is still renewed until the work returns or the program exits. For the exceptions, see
// docs/reference/limits.md#the-end-of-a-term.
func WithDrainTimeout(timeout time.Duration) Option {
	return func(s *settings) { s.drainTimeout = timeout }
}

// WithFinishTimeout sets how long a run of [Election.RunSchedule] may continue after the context of
// RunSchedule is canceled. The run is then canceled too, and has the drain timeout to return. The
// default is a third of [WithDrainTimeout], normally 10 seconds. The timeout must be positive.
//
// The option affects nothing else. In particular, [Election.Stop] cancels a run immediately, and
// [Election.Once] and [Election.RunNow] cancel theirs together with their own context.
func WithFinishTimeout(timeout time.Duration) Option {
	return func(s *settings) { s.finishTimeout = &timeout }
}

// WithReturnOnDrainTimeout makes [Election.Lead], [Election.Start] and [Election.Once] return
// [ErrDrainTimeout] whenever callbacks or work are still running after the drain timeout, so that
// the program can exit and be restarted. The lease is then left to expire, even if the program stays.
// Calling [Progress] has the same effect.
func WithReturnOnDrainTimeout() Option {
	return func(s *settings) { s.returnOnDrainTimeout = true }
}

// WithSafetyMargin sets the safety margin: a leader that cannot renew its lease ends its term this
// long before the lease expires in the store. The margin gives canceled work time to stop before
// another instance starts, and compensates for clock drift. It defaults to LockTTL/10, and must be
// less than half of LockTTL.
func WithSafetyMargin(margin time.Duration) Option {
	return func(s *settings) { s.safetyMargin = margin }
}

// maxPriority bounds the range of priorities that a store has to distinguish.
const maxPriority = 1000

// WithPriority sets this instance's priority, from -1000 to 1000. The default is 0. When the lease
// becomes free, the candidate with the highest priority gets the first chance to acquire it. A
// leader with a lower priority keeps its lease, unless you also use [WithPreemption].
//
// The free lease is reserved for the highest-priority candidate for one second. After that, any
// candidate can take it, so a candidate that hangs does not block the election. There are three
// exceptions:
//
//   - If a candidate cannot receive notifications and has to poll, the reservation is extended by
//     the polling candidate's RetryInterval or LockTTL, whichever is shorter. Candidates poll on
//     PostgreSQL without pgxlisten, and on Redis if their user is not allowed to SUBSCRIBE.
//   - If the leader's work has returned immediately in two consecutive terms, priorities are
//     ignored for the next term, because the preferred candidates may be unable to do the work.
//   - After two failed terms, a host that has failed goes last, whatever its priority. After six
//     in a row, all priorities are ignored.
//
// A priority does not choose who starts a job, because a job has no candidates between its runs. The
// first instance that asks starts each run, and [WithPreemption] can only cancel that run and repeat
// it. The priority decides which waiting instance takes over an interrupted run.
func WithPriority(priority int) Option {
	return func(s *settings) { s.priority = priority }
}

// WithPreemption makes this instance ask the leader to step down if the leader's priority is lower
// than its own (see [WithPriority]). The leader waits for its work to return before it releases the
// lease, as it does after [Election.Resign].
//
// This instance does not preempt the leader in these cases:
//
//   - The leader was named as the successor in a call to [Operator.StepDown].
//   - This instance gave up its own term, and has not been elected again since.
//   - This instance had to let others go first for a job's current run, because of failed runs. After
//     two failures, its host goes last until a run succeeds on a host that has failed, or until
//     [Operator.Resume] is called.
//   - A candidate whose priority is at least as high as this instance's has preempted a leader
//     recently, and the backoff from that preemption has not elapsed.
//
// The backoff limits the harm done by an instance that crashes as soon as it is elected. It starts
// at one minute and doubles with each preemption, up to 32 minutes. It is reset once a leader with
// at least the preempting candidate's priority has led for a minute.
func WithPreemption() Option {
	return func(s *settings) { s.preempt = true }
}

// WithCrashTakeover lets another instance take over immediately when the leader's process dies, for
// example from SIGKILL, an out-of-memory kill or a panic. Both instances need the option, and must
// run on the same machine or in the same pod. The successor can be another replica or the restarted
// program. In all other cases, the next term starts when the lease expires. Repeated crashes delay
// each takeover by about a second, so that a healthy host can go first. Between two containers of a
// pod, the takeover can take up to a RetryInterval.
//
// A request that the dead process had already sent can still be executed during the next term, so
// use fencing tokens. The leader is not considered dead while any of its child processes keeps its
// inherited file descriptors open. Do not use this option if processes or machines are restored
// from memory snapshots (CRIU), or if the program closes file descriptors that it did not open.
//
// The option requires Linux 5.3 or later. On other systems it only logs a warning.
func WithCrashTakeover() Option {
	return func(s *settings) { s.crashTakeover = true }
}

// WithRetryFailed makes [Election.Once] run a job again if its last run failed. By default, a
// failed run counts like any other, and the job next runs in the following period.
//
// With [Election.RunSchedule], a failed run is retried once by each of the other instances that are
// waiting, and by each instance that starts up later, until the job has started six times for that
// scheduled time. The instance whose run failed does not retry it.
func WithRetryFailed() Option {
	return func(s *settings) { s.retryFailed = true }
}

// WithSchedule sets the schedule of the job for [Election.RunSchedule], or for [Election.Once] with
// [PerSchedule]. The job then runs once between two scheduled times. If your own scheduler calls
// Once, pass the same schedule to that scheduler.
//
// [New] returns an error if the schedule has no next time, or if it counts from the time of the
// call, as robfig/cron's "@every 1h" does; use [example.com/leaderelection/crontab.Every] instead.
// The option cannot be combined with [WithDue].
func WithSchedule(schedule Schedule) Option {
	return func(s *settings) { s.schedule = schedule }
}

// WithDue sets the time at which a job is due and its calendar period starts: ":30" for [PerHour],
// "23:30" for [PerDay], "Sun 23:30" for [PerWeek], or "15 23:30" for [PerMonth], with a day from 1
// to 28. [Election.Once] may be called up to 10 seconds early, and returns an error if the format
// does not match the period.
func WithDue(due string) Option {
	return func(s *settings) { s.due = due }
}

// WithLocation sets the time zone for [PerDay], [PerWeek], [PerMonth] and [WithDue], and the zone
// of the times that are passed to a [Schedule]. The default is [time.Local]. Use the time zone of
// the scheduler that calls [Election.Once].
func WithLocation(location *time.Location) Option {
	return func(s *settings) { s.location = location }
}

// WithAddress sets the address at which other instances can reach this instance while it is the
// leader, such as a URL to forward requests to. The address can be any text of up to 1 KB, and is
// reported in [LeaderInfo].
func WithAddress(address string) Option {
	return func(s *settings) { s.address = address }
}

// maxAddressBytes limits the address, because it is written to the store with every heartbeat.
const maxAddressBytes = 1024

func newSettings(lockTTL time.Duration, opts []Option) (settings, error) {
	s := settings{
		drainTimeout: DefaultDrainTimeout,
		safetyMargin: timing.Margin(lockTTL),
		about:        contract.About{Program: machine.Program()},
	}
	for _, opt := range opts {
		if opt != nil {
			opt(&s)
		}
	}
	if s.drainTimeout <= 0 {
		return s, fmt.Errorf("leaderelection: WithDrainTimeout(%v): the timeout must be positive", s.drainTimeout)
	}
	if s.finishTimeout != nil && *s.finishTimeout <= 0 {
		return s, fmt.Errorf("leaderelection: WithFinishTimeout(%v): the timeout must be positive", *s.finishTimeout)
	}
	if s.safetyMargin <= 0 || s.safetyMargin >= lockTTL/2 {
		return s, fmt.Errorf("leaderelection: WithSafetyMargin(%v): the margin must be positive and less than half of LockTTL (%v)", s.safetyMargin, lockTTL/2)
	}
	if s.priority < -maxPriority || s.priority > maxPriority {
		return s, fmt.Errorf("leaderelection: WithPriority(%d): use a number from %d to %d", s.priority, -maxPriority, maxPriority)
	}
	if len(s.address) > maxAddressBytes {
		return s, fmt.Errorf("leaderelection: WithAddress: the address has %d bytes; the limit is %d", len(s.address), maxAddressBytes)
	}
	if !utf8.ValidString(s.address) || strings.ContainsFunc(s.address, unicode.IsControl) {
		return s, fmt.Errorf("leaderelection: WithAddress(%q): use text without control characters, such as line breaks", s.address)
	}
	if err := s.checkSchedule(); err != nil {
		return s, fmt.Errorf("leaderelection: WithSchedule: %w", err)
	}
	return s, nil
}

// checkSchedule validates the argument of [WithSchedule], so that a mistake appears at startup and
// not when the job is first due.
func (s *settings) checkSchedule() error {
	switch {
	case s.schedule == nil:
		return nil
	case s.due != "":
		return errors.New("remove WithDue, because the schedule determines when the job is due")
	}
	_, err := s.jobAt(s.schedule, time.Now())
	return err
}
