package leaderelection

import (
	"math"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/timing"
)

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
		"at it":                       {clocksAt(10*time.Second, 1010*time.Second), false, 0},
		"after it":                    {clocksAt(11*time.Second, 1011*time.Second), false, 0},
		"F02: suspended for a minute": {clocksAt(time.Second, 1061*time.Second), false, 0},
		"F02: suspended a little":     {clocksAt(time.Second, 1003*time.Second), true, 7 * time.Second},
		"F03: set back an hour":       {clocksAt(time.Second, -2600*time.Second), true, 9 * time.Second},
		"F03: set back, and expired":  {clocksAt(10*time.Second, -2600*time.Second), false, 0},
		"F03: set forward an hour":    {clocksAt(time.Second, 4601*time.Second), false, 0},
	}
	for name, test := range tests {
		if valid, remaining := l.isValidAt(test.now), l.remaining(test.now); valid != test.valid || remaining != test.remaining {
			t.Errorf("%s: valid %v, %v remaining; want %v, %v", name, valid, remaining, test.valid, test.remaining)
		}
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

func TestPreemptionFailsOnlyIfAnotherLeaderSucceedsThePreemptedOne(t *testing.T) {
	leader := &contract.Leader{}
	for _, test := range []struct {
		state contract.State
		want  preemption
	}{
		{contract.State{Term: 5}, preemption{term: 5}},
		{contract.State{Term: 5, Leader: leader, Asked: &contract.StepDown{By: "another"}}, preemption{}},
	} {
		got := preemption{term: 5}
		if got.refused(test.state, "a", timing.Instant{}, time.Second); got != test.want {
			t.Errorf("after %+v: got %+v, want %+v", test.state, got, test.want)
		}
	}
}

func TestALeaderWhoseRecordWasLostHasNoSuccessor(t *testing.T) {
	if before := (LeaderInfo{InstanceID: "a", Term: 5}); isSuccessor(LeaderInfo{InstanceID: "a"}, before) || isSuccessor(LeaderInfo{InstanceID: "b", Term: 4}, before) {
		t.Error("it has")
	}
}

// FuzzTiming: whatever Validate accepts makes an election that renews in time, and
// that never waits for less than no time or for longer than it should.
func FuzzTiming(f *testing.F) {
	seconds := func(n time.Duration) int64 { return int64(n * time.Second) }
	f.Add(int64(0), int64(0), int64(0), int64(0), int64(0), uint64(0))
	f.Add(seconds(10), seconds(3), seconds(2), seconds(1), seconds(4), uint64(1))
	f.Add(int64(MinLockTTL), int64(MinLockTTL)-1, int64(1), int64(MinLockTTL)/2-1, int64(-1), uint64(3))
	f.Add(int64(MinLockTTL), int64(1), int64(2), int64(1), int64(1), uint64(math.MaxUint64))
	f.Add(int64(math.MaxInt64), int64(math.MaxInt64), int64(math.MaxInt64), int64(0), int64(math.MaxInt64), uint64(5))
	f.Add(int64(math.MaxInt64), int64(1), int64(math.MaxInt64), int64(math.MaxInt64)/2-1, int64(math.MinInt64), uint64(7))
	f.Fuzz(func(t *testing.T, ttl, heartbeat, retry, margin, remaining int64, chance uint64) {
		config := Config{LockTTL: time.Duration(ttl), HeartbeatInterval: time.Duration(heartbeat), RetryInterval: time.Duration(retry)}
		if config.Validate() != nil {
			return
		}
		var opts []Option
		if margin != 0 { // else the default
			opts = append(opts, WithSafetyMargin(time.Duration(margin)))
		}
		settings, err := newSettings(config.LockTTL, opts)
		if err != nil {
			return
		}
		pace, shortened := timing.New(config.LockTTL, config.HeartbeatInterval, config.RetryInterval, settings.safetyMargin)
		pace.Random = func(n time.Duration) time.Duration {
			if n <= 0 {
				t.Fatalf("chance is asked for less than %v", n) // the real one panics
			}
			return time.Duration(chance % uint64(n))
		}
		expectRoomForTwoRenewals(t, config, pace, shortened)
		expectSensibleWaits(t, pace, time.Duration(remaining))
		expectSensibleDeadline(t, pace)
	})
}

func expectRoomForTwoRenewals(t *testing.T, config Config, pace timing.Policy, shortened bool) {
	t.Helper()
	if pace.Margin <= 0 || pace.Heartbeat <= 0 || pace.Retry < timing.MinInterval || pace.Heartbeat > (pace.TTL-pace.Margin)/2 {
		t.Errorf("%+v became %+v, want positive timings with room for two heartbeats per lease", config, pace)
	}
	if wanted := max(config.HeartbeatInterval, timing.MinInterval); shortened != (pace.Heartbeat < wanted) || pace.Heartbeat > wanted {
		t.Errorf("%v became %v, shortened: %v", config.HeartbeatInterval, pace.Heartbeat, shortened)
	}
}

func expectSensibleWaits(t *testing.T, pace timing.Policy, remaining time.Duration) {
	t.Helper()
	for _, candidates := range []int{-1, 0, timing.FewCandidates, timing.FewCandidates + 1, 1000, math.MaxInt} {
		got, turns := pace.FollowerWait(remaining, candidates), min(time.Duration(max(0, min(candidates, timing.MaxCandidates)-timing.FewCandidates))*timing.BidSpacing, pace.Retry)
		if got <= 0 || got > pace.PollInterval(candidates) || remaining >= 0 && remaining < got-2*timing.AfterExpiry-turns {
			t.Errorf("one of %d waits for %v with %v remaining and a retry of %v", candidates, got, remaining, pace.Retry)
		}
	}
	for _, n := range []int{1, 2, 3, 4, 5, math.MaxInt} {
		if got := pace.Backoff(n); got <= 0 || got > pace.Retry {
			t.Errorf("after %d failures it waits for %v, with a retry of %v", n, got, pace.Retry)
		}
	}
	if got := pace.RenewalRetry(max(0, remaining)); got <= 0 || got > pace.Heartbeat/4 {
		t.Errorf("after a failed renewal it waits for %v, with a heartbeat of %v", got, pace.Heartbeat)
	}
	if left := remaining; left > 0 && left <= pace.TTL { // as lease.remaining has it
		if timeout, release := pace.ResendAfter(left, 0), pace.ReleaseTimeout(left, 0); timeout <= 0 || timeout > left || release < timeout || release > left {
			t.Errorf("with %v left it waits %v for a renewal, and a release may take %v", left, timeout, release)
		}
	}
}

// A lease must be valid when it has just been granted, and end after its length by
// both clocks: the monotonic one counts from the start of the process, the other
// from 1970.
func expectSensibleDeadline(t *testing.T, pace timing.Policy) {
	t.Helper()
	mono, wall := machine.Real{}.Clocks()
	now := timing.Instant{Mono: mono, Wall: wall}
	l := &lease{deadline: pace.Deadline(now)}
	length := pace.TTL - pace.Margin
	if !l.isValidAt(now) {
		t.Errorf("a lease of %v less %v is over at once: %+v at %+v", pace.TTL, pace.Margin, l.deadline, now)
		return
	}
	if got := l.remaining(now); got <= 0 || got > length {
		t.Errorf("of a lease of %v less %v there remains %v", pace.TTL, pace.Margin, got)
	}
	if length < 100*365*24*time.Hour && (l.remaining(now) != length || l.isValidAt(now.Plus(length))) {
		t.Errorf("a lease of %v less %v lasts until %+v", pace.TTL, pace.Margin, l.deadline)
	}
}

// unasked is a Store of which nothing is wanted.
type unasked struct{ contract.Store }

func (unasked) Check(contract.Candidate) error { return nil }

// A renewal is answered, and finds its lease valid by the clock; but meanwhile the
// clock had been forward, and IsLeader has denied it (F03). The moment between the
// two, in candidacy.extend, is too short to be met from outside.
func TestRenewalDoesNotReviveALeaseAfterIsLeaderReturnedFalse(t *testing.T) {
	// Given a term,
	e, err := New(unasked{}, nil)
	must.Succeed(t, err)
	clocks := &Clocks{}
	e.UseClocks(clocks)
	c := &candidacy{Election: e}
	sent := e.clock()
	led := newTerm(t.Context(), &term{granted: contract.Lease{Term: 7}}, e.timing, sent)
	defer led.cancelWork(ErrStopped)
	e.current.Store(led.lease)
	if !e.IsLeader() || e.Term() != 7 {
		t.Fatalf("leads %v, term %d", e.IsLeader(), e.Term())
	}

	// whose lease no renewal extends once one of the two has lapsed,
	clocks.Jump(0, time.Hour)
	lapsed := c.extend(led, e.clock())
	clocks.Jump(0, -time.Hour)
	if lapsed || c.extend(led, sent.Plus(-time.Hour)) {
		t.Error("it is extended")
	}

	// when the wall clock goes forward by an hour, somebody asks, and it comes back,
	clocks.Jump(0, time.Hour)
	if e.IsLeader() {
		t.Fatal("a lapsed lease is believed in")
	}
	clocks.Jump(0, -time.Hour)

	// then a renewal that was answered does not count.
	if !led.lease.isValidAt(e.clock()) {
		t.Fatal("the clock did not come back")
	}
	if c.extend(led, sent.Plus(time.Millisecond)) {
		t.Error("the renewal was taken for one")
	}
	if e.IsLeader() || e.Term() != 0 {
		t.Error("what was denied is true again")
	}
	must.Be(t, led.cause(), ErrLeaseExpired)
}
