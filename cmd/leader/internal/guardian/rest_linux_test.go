package guardian

import (
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/wallclock"
	"example.com/leaderelection/internal/testkit/must"
)

// After a suspension, the wall clock reaches the end of the lease while the guardian sleeps.
func TestF02SleepingGuardianFreezesTheCommandWhenTheWallClockEndsItsLease(t *testing.T) {
	g, err := run(t, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c", "exec sleep 1000")
	must.Succeed(t, err)
	kill := Moment{Mono: fromNow(time.Hour).Mono, Wall: fromNow(time.Second).Wall}

	must.Succeed(t, g.Extend(Lease{Sent: fromNow(0), Ask: fromNow(time.Hour), Kill: kill}))

	awaitFrozen(t, g)
}

func TestGuardianSleepsUntilJustBeforeItsNextDeadline(t *testing.T) {
	setAlarm := wallclock.SetAlarm // its goroutine would outlive the test
	defer func() { wallclock.SetAlarm = setAlarm }()
	wallclock.SetAlarm = func(int64) <-chan struct{} { return make(chan struct{}) }
	lease := Lease{Ask: fromNow(2 * time.Hour), Kill: fromNow(3 * time.Hour)}
	for name, test := range map[string]struct {
		supervisor supervisor
		deadline   time.Duration // zero if the guardian must poll
	}{
		"running":        {supervisor: supervisor{lease: lease}, deadline: 2 * time.Hour},
		"stopping":       {supervisor: supervisor{lease: lease, stopping: true, killAt: time.Now().Add(time.Hour)}, deadline: time.Hour},
		"a long --grace": {supervisor: supervisor{lease: lease, stopping: true, killAt: time.Now().Add(9 * time.Hour)}, deadline: 3 * time.Hour},
		"killing":        {supervisor: supervisor{lease: lease, killing: true}},
		"leftovers":      {supervisor: supervisor{lease: lease, exited: true}},
		"orphans":        {supervisor: supervisor{lease: lease, hasOrphans: true}},
		"frozen":         {supervisor: supervisor{lease: lease, frozenAt: fromNow(0)}},
		"a clock jump":   {supervisor: supervisor{lease: afterClockJump(Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)})}},
	} {
		wait, alarm := test.supervisor.nextCheck()
		longest := max(test.deadline-pollInterval, pollInterval)
		shortest := max(longest-time.Minute, pollInterval)
		if wait < shortest || wait > longest || (alarm != nil) != (test.deadline != 0) {
			t.Errorf("%s: got a sleep of %v (with an alarm: %t), want %v to %v", name, wait, alarm != nil, shortest, longest)
		}
	}
}
