package leaderelection

import (
	"math"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hedge"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/timing"
)

// This file has everything in the tests that needs unexported names: a few tests, and then the
// exports for all others.

func clocksAt(mono, wall time.Duration) timing.Instant {
	return timing.Instant{Mono: int64(mono), Wall: int64(wall)}
}

func TestALeaseIsValidWhileBothClocksAreBeforeItsDeadline(t *testing.T) {
	l := &lease{deadline: clocksAt(10*time.Second, 1010*time.Second)}
	tests := map[string]struct {
		now       timing.Instant
		valid     bool
		remaining time.Duration
	}{
		"long before":                 {clocksAt(0, 1000*time.Second), true, 10 * time.Second},
		"just before":                 {clocksAt(10*time.Second-1, 1010*time.Second-1), true, 1},
		"at the deadline":             {clocksAt(10*time.Second, 1010*time.Second), false, 0},
		"after the deadline":          {clocksAt(11*time.Second, 1011*time.Second), false, 0},
		"F02: suspended for a minute": {clocksAt(time.Second, 1061*time.Second), false, 0},
		"F02: suspended a little":     {clocksAt(time.Second, 1003*time.Second), true, 7 * time.Second},
		"F03: set back an hour":       {clocksAt(time.Second, -2600*time.Second), true, 9 * time.Second},
		"F03: set back, and expired":  {clocksAt(10*time.Second, -2600*time.Second), false, 0},
		"F03: set forward an hour":    {clocksAt(time.Second, 4601*time.Second), false, 0},
	}
	for name, test := range tests {
		if valid, remaining := l.isValidAt(test.now), l.remaining(test.now); valid != test.valid || remaining != test.remaining {
			t.Errorf("%s: got valid = %v with %v remaining, want %v with %v", name, valid, remaining, test.valid, test.remaining)
		}
	}
}

func TestALeaseInDoubtIsKeptButNotValid(t *testing.T) {
	resumed := clocksAt(time.Second, time.Hour)
	held := (&lease{deadline: clocksAt(10*time.Second, 10*time.Second)}).checkedAt(resumed, true)
	later := resumed.Plus(time.Second)
	if got := held.checkedAt(later, true); got != held {
		t.Errorf("checkedAt = %+v, want the same lease %+v", got, held)
	}
	if held.isValidAt(later) {
		t.Error("isValidAt = true before the store has confirmed the lease, want false")
	}
}

func TestAClockIsBlamedOnlyIfItAloneHasEndedTheLease(t *testing.T) {
	l := &lease{deadline: clocksAt(time.Minute, time.Minute)}
	for now, blamed := range map[timing.Instant]bool{clocksAt(0, time.Hour): true, clocksAt(time.Minute, time.Hour): false, clocksAt(time.Minute-1, time.Minute): false} {
		if end := l.expiryError(now, timing.Policy{}); end.Err != nil != blamed {
			t.Errorf("at %v: got %v, want clock blamed = %v", now, &end, blamed)
		}
	}
}

func TestMissingOrLowerTermIsNotASuccessor(t *testing.T) {
	if before := (LeaderInfo{InstanceID: "a", Term: 5}); isSuccessor(LeaderInfo{InstanceID: "a"}, before) || isSuccessor(LeaderInfo{InstanceID: "b", Term: 4}, before) {
		t.Error("isSuccessor = true for a missing or lower term, want false")
	}
}

// FuzzTiming checks that every config that Validate accepts renews in time, and that no wait is
// negative or longer than it should be.
func FuzzTiming(f *testing.F) {
	seconds := func(n time.Duration) int64 { return int64(n * time.Second) }
	f.Add(int64(0), int64(0), int64(0), int64(0), int64(0), uint64(0))
	f.Add(seconds(10), seconds(3), seconds(2), seconds(1), seconds(4), uint64(1))
	f.Add(int64(MinLockTTL), int64(MinLockTTL)-1, int64(1), int64(MinLockTTL)/2-1, int64(-1), uint64(3))
	f.Add(int64(MinLockTTL), int64(1), int64(2), int64(1), int64(1), uint64(math.MaxUint64))
	f.Add(int64(math.MaxInt64), int64(math.MaxInt64), int64(math.MaxInt64), int64(0), int64(math.MaxInt64), uint64(5))
	f.Add(int64(math.MaxInt64), int64(1), int64(math.MaxInt64), int64(math.MaxInt64)/2-1, int64(math.MinInt64), uint64(7))
	f.Fuzz(func(t *testing.T, ttl, heartbeat, retry, margin, remaining int64, random uint64) {
		config := Config{LockTTL: time.Duration(ttl), HeartbeatInterval: time.Duration(heartbeat), RetryInterval: time.Duration(retry)}
		if config.Validate() != nil {
			return
		}
		var opts []Option
		if margin != 0 { // zero selects the default
			opts = append(opts, WithSafetyMargin(time.Duration(margin)))
		}
		settings, err := newSettings(config.LockTTL, opts)
		if err != nil {
			return
		}
		policy, shortened := timing.New(config.LockTTL, config.HeartbeatInterval, config.RetryInterval, settings.safetyMargin)
		policy.Random = func(n time.Duration) time.Duration {
			if n <= 0 {
				t.Fatalf("Random(%v), want a positive bound", n) // the real one panics
			}
			return time.Duration(random % uint64(n))
		}
		expectRoomForTwoRenewals(t, config, policy, shortened)
		expectSensibleWaits(t, policy, time.Duration(remaining))
		expectSensibleDeadline(t, policy)
	})
}

func expectRoomForTwoRenewals(t *testing.T, config Config, policy timing.Policy, shortened bool) {
	t.Helper()
	if policy.Margin <= 0 || policy.Heartbeat <= 0 || policy.Retry < timing.MinInterval || policy.Heartbeat > (policy.TTL-policy.Margin)/2 {
		t.Errorf("%+v became %+v, want positive timings with room for two heartbeats per lease", config, policy)
	}
	if wanted := max(config.HeartbeatInterval, timing.MinInterval); shortened != (policy.Heartbeat < wanted) || policy.Heartbeat > wanted {
		t.Errorf("heartbeat %v became %v with shortened = %v; want no increase, and shortened only if it was reduced", config.HeartbeatInterval, policy.Heartbeat, shortened)
	}
}

func expectSensibleWaits(t *testing.T, policy timing.Policy, remaining time.Duration) {
	t.Helper()
	for _, candidates := range []int{-1, 0, timing.FewCandidates, timing.FewCandidates + 1, 1000, math.MaxInt} {
		got, turns := policy.FollowerWait(remaining, candidates), min(time.Duration(max(0, min(candidates, timing.MaxCandidates)-timing.FewCandidates))*timing.BidSpacing, policy.Retry)
		if got <= 0 || got > policy.PollInterval(candidates) || remaining >= 0 && remaining < got-2*timing.AfterExpiry-turns {
			t.Errorf("FollowerWait with %d candidates = %v, which is out of bounds for %v remaining and a RetryInterval of %v", candidates, got, remaining, policy.Retry)
		}
	}
	for _, n := range []int{1, 2, 3, 4, 5, math.MaxInt} {
		if got := policy.Backoff(n); got <= 0 || got > policy.Retry {
			t.Errorf("Backoff(%d) = %v, want more than 0 and at most the RetryInterval of %v", n, got, policy.Retry)
		}
	}
	if got := policy.RenewalRetry(max(0, remaining)); got <= 0 || got > policy.Heartbeat/4 {
		t.Errorf("RenewalRetry = %v, want more than 0 and at most a quarter of the heartbeat of %v", got, policy.Heartbeat)
	}
	if left := remaining; left > 0 && left <= policy.TTL { // the range of lease.remaining
		if timeout, release := policy.ResendAfter(left, 0), policy.ReleaseTimeout(left, 0); timeout <= 0 || timeout > left || release < timeout || release > left {
			t.Errorf("with %v left, ResendAfter = %v and ReleaseTimeout = %v; want 0 < ResendAfter <= ReleaseTimeout <= left", left, timeout, release)
		}
	}
}

// A lease must be valid when it is granted, and expire after its duration by both clocks. The
// monotonic clock counts from the start of the process, and the wall clock from 1970.
func expectSensibleDeadline(t *testing.T, policy timing.Policy) {
	t.Helper()
	mono, wall := machine.Real{}.Clocks()
	now := timing.Instant{Mono: mono, Wall: wall}
	l := &lease{deadline: policy.Deadline(now)}
	length := policy.TTL - policy.Margin
	if !l.isValidAt(now) {
		t.Errorf("TTL %v, margin %v: a new lease with deadline %+v is already invalid at %+v", policy.TTL, policy.Margin, l.deadline, now)
		return
	}
	if got := l.remaining(now); got <= 0 || got > length {
		t.Errorf("TTL %v, margin %v: remaining = %v, want more than 0 and at most their difference", policy.TTL, policy.Margin, got)
	}
	if length < 100*365*24*time.Hour && (l.remaining(now) != length || l.isValidAt(now.Plus(length))) {
		t.Errorf("TTL %v, margin %v: deadline = %+v, want their difference from now", policy.TTL, policy.Margin, l.deadline)
	}
}

// unusedStore is a Store for tests that make no store calls.
type unusedStore struct{ contract.Store }

func (unusedStore) Check(contract.Candidate) error { return nil }

// A renewal's response finds the lease valid by the clock, but in the meantime the clock had jumped
// forward and IsLeader had returned false (F03). That window, in candidacy.extend, is too short to
// hit from outside the package.
func TestRenewalDoesNotReviveALeaseAfterIsLeaderReturnedFalse(t *testing.T) {
	// Given a term,
	e, err := New(unusedStore{}, nil)
	must.Succeed(t, err)
	clocks := &Clocks{}
	e.UseClocks(clocks)
	c := &candidacy{Election: e, caller: t.Context()}
	sent := e.clock()
	led := c.newTerm(t.Context(), &hedge.Request{Bid: &contract.Bid{}, Sent: sent, State: contract.State{Term: 7}})
	defer led.cancelWork(ErrStopped)
	e.current.Store(led.lease.Load())
	if !e.IsLeader() || e.Term() != 7 {
		t.Fatalf("IsLeader, Term = %v, %d; want true, 7", e.IsLeader(), e.Term())
	}

	// which cannot be extended if either its lease or the renewal has expired,
	clocks.Jump(0, time.Hour)
	lapsed := c.extend(led, e.clock())
	clocks.Jump(0, -time.Hour)
	if lapsed || c.extend(led, sent.Plus(-time.Hour)) {
		t.Error("extend with an expired lease or renewal = true, want false")
	}

	// when the wall clock jumps ahead by an hour, IsLeader is called, and the clock jumps back,
	clocks.Jump(0, time.Hour)
	if e.IsLeader() {
		t.Fatal("IsLeader with an expired lease = true, want false")
	}
	clocks.Jump(0, -time.Hour)

	// then a successful renewal no longer extends the lease.
	if !led.lease.Load().isValidAt(e.clock()) {
		t.Fatal("the lease is invalid after the clock jumped back, want it valid by the clock")
	}
	if c.extend(led, sent.Plus(time.Millisecond)) {
		t.Error("extend after IsLeader returned false = true, want false")
	}
	if e.IsLeader() || e.Term() != 0 {
		t.Error("IsLeader or Term reports the term again after IsLeader returned false")
	}
	must.Be(t, led.cause(), ErrLeaseExpired)
}

func TestSplitBrainNeedsALaterTermAndAValidLease(t *testing.T) {
	now := timing.Instant{Mono: 1, Wall: 1}
	valid := lease{deadline: now.Plus(time.Second)}
	later := contract.State{Term: 6}
	const unnamed = "leaderelection: split brain: term 6 was granted"
	for name, test := range map[string]struct {
		held    lease
		refusal contract.State
		want    string
	}{
		"a later term":     {held: valid, refusal: later, want: unnamed},
		"the same term":    {held: valid, refusal: contract.State{Term: 5}},
		"an earlier term":  {held: valid, refusal: contract.State{Term: 4}},
		"an expired lease": {held: lease{deadline: now}, refusal: later},
		"a lease in doubt": {held: lease{deadline: valid.deadline, doubted: now}, refusal: later},
		"a plain lock after a later term": {
			held:    valid,
			refusal: contract.State{Term: 6, Leader: &contract.Leader{InstanceID: "legacy"}},
			want:    unnamed,
		},
	} {
		own := &term{granted: contract.Lease{Term: 5}}
		own.lease.Store(&test.held)
		got := ""
		if err := splitBrainError(own, test.refusal, now); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s: got the error %q, want %q", name, got, test.want)
		}
	}
}

// A term can end before the callbacks' goroutine has run. A test from outside cannot force that order.
func TestF28LoseCallbacksAreSkippedIfAllBecomeCallbacksWere(t *testing.T) {
	c := callbacks{become: []becomeCallback{{call: func() {}}}, lose: []func(){func() {}}, round: &round{}}
	if _, runLose := c.end(); runLose != nil {
		t.Error("the lose callbacks are due, although no become callback has started")
	}
}

// Clocks is a monotonic clock and a wall clock that tests can shift.
type Clocks struct {
	mono, wall atomic.Int64
	doze       atomic.Int64
}

// Jump shifts each clock relative to real time.
func (c *Clocks) Jump(mono, wall time.Duration) {
	c.mono.Add(int64(mono))
	c.wall.Add(int64(wall))
}

// PauseAfterEachRead pauses the caller for d after each reading of the clocks.
func (c *Clocks) PauseAfterEachRead(d time.Duration) { c.doze.Store(int64(d)) }

// Read returns the current reading of both clocks.
func (c *Clocks) Read() (mono, wall int64) { return jumping{by: c}.Clocks() }

// UseClocks makes e read clocks. It must be called before Start.
func (e *Election) UseClocks(clocks *Clocks) { e.machine = jumping{by: clocks} }

// jumping is the real machine with shifted clocks.
type jumping struct {
	machine.Real
	by *Clocks
}

func (j jumping) Clocks() (mono, wall int64) {
	mono, wall = j.Real.Clocks()
	if doze := j.by.doze.Load(); doze > 0 {
		time.Sleep(time.Duration(doze))
	}
	return mono + j.by.mono.Load(), wall + j.by.wall.Load()
}

// The test harness creates its elections before a test knows which hooks it needs. These methods
// set the same fields as package hooks, and must be called before Start.

// RunOn sets hooks.Hooks.Machine.
func (e *Election) RunOn(m machine.Machine) { e.setMachine(m) }

// SetSharding sets hooks.Hooks.Sharding.
func (e *Election) SetSharding(s contract.Sharding) { e.candidate.Sharding = s }

// SetGroup sets hooks.Hooks.Group.
func (e *Election) SetGroup(g hooks.Group) { e.hooks.Group = g }

// SetWorkMayRemain sets hooks.Hooks.WorkMayRemain to a function that always returns remains.
func (e *Election) SetWorkMayRemain(remains bool) {
	e.hooks.WorkMayRemain = func() bool { return remains }
}

// FreezeWork sets hooks.Hooks.ConfirmLease, and returns the channel.
func (e *Election) FreezeWork() chan<- struct{} {
	confirm := make(chan struct{}, 1)
	e.hooks.ConfirmLease = confirm
	return confirm
}

// SetTryLeadWaits sets hooks.Hooks.TryLeadWaits.
func (e *Election) SetTryLeadWaits() { e.hooks.TryLeadWaits = true }

// CountJobAlerts sets hooks.Hooks.OnJobAlert, and returns the number of its calls.
func (e *Election) CountJobAlerts() *atomic.Int64 {
	var alerts atomic.Int64
	e.hooks.OnJobAlert = func() { alerts.Add(1) }
	return &alerts
}

// PriorityAfter is the priority of a call of TryLead that has waited for the given time.
var PriorityAfter = priorityAfter
