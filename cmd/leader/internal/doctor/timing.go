package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/intervals"
)

// reading is what Redis's clock showed at some moment between two of this machine's
// monotonic clock.
type reading struct {
	sent, heard time.Time
	shown       time.Time // zero if there was no answer
}

func (r reading) took() time.Duration { return r.heard.Sub(r.sent) }

// How Redis is asked for its time: with pauses, as those of an election have.
const (
	sampledFor  = time.Second
	sampledMost = 300
	pause       = 3 * time.Millisecond
)

// reconnecting is how many round trips a renewal takes whose connection broke and whose
// script is gone, as after a restart: TCP, TLS, HELLO, its hash, its text, and one to spare.
const reconnecting = 6

// roundTrip asks Redis for its time, again and again, and compares how long that takes with a heartbeat. A renewal may
// take longer, until the lease ends, but then nothing is left for a fault.
//
// A heartbeat is at most (ttl-margin)/2. So from a sixth of it on, where the warning
// begins, a round trip is less than the margin, too.
func roundTrip(ctx context.Context, e *target, r *Result) {
	for begun := time.Now(); len(e.readings) < sampledMost && time.Since(begun) < sampledFor && ctx.Err() == nil; time.Sleep(pause) {
		calling, cancel := context.WithTimeout(ctx, e.heartbeat())
		one := reading{sent: time.Now()}
		one.shown, e.timeErr = e.node.Time(calling).Result() // a refusal takes its time as well
		one.heard = time.Now()
		cancel()
		e.readings = append(e.readings, one)
	}
	if len(e.readings) == 0 {
		r.warn("not known: there was no time left to measure it", "see the other checks")
		return
	}
	judgeTrips(r, e.readings, e.heartbeat())
}

func judgeTrips(r *Result, readings []reading, heartbeat time.Duration) {
	trips := make([]time.Duration, len(readings))
	for i, one := range readings {
		trips[i] = one.took()
	}
	slices.Sort(trips)
	p50, p99 := trips[(len(trips)-1)/2], trips[(len(trips)*99+99)/100-1]
	said := fmt.Sprintf("half within %v, 99 %% within %v, of %d calls", short(p50), short(p99), len(trips))
	switch {
	case p99 >= heartbeat:
		r.fail(fmt.Sprintf("%s; that is longer than a heartbeat, %v, and one fault more costs the leader its lease", said, short(heartbeat)),
			fmt.Sprintf("lengthen --heartbeat to more than %v and --ttl to more than three times that, or use a Redis that is nearer", short(reconnecting*p99)))
	case p99 > heartbeat/reconnecting:
		r.warn(fmt.Sprintf("%s; a renewal has %v, and takes some %d round trips where the connection broke", said, short(heartbeat), reconnecting),
			fmt.Sprintf("lengthen --heartbeat to %v and --ttl to more than three times that, or use a Redis that is nearer", short(reconnecting*p99)))
	default:
		r.note("%s; a renewal has %v", said, short(heartbeat))
	}
}

// clock compares the rates of Redis's clock and this machine's. Moments are compared by
// nobody: a lease lasts so long by the one clock, and is believed in for so long, less the
// margin, by the other.
func clock(_ context.Context, e *target, r *Result) {
	known := slices.DeleteFunc(slices.Clone(e.readings), func(one reading) bool { return one.shown.IsZero() })
	if len(known) < 2 {
		r.unknown("at which rate it runs", cmp.Or(e.timeErr, errFew), fmt.Sprintf("see that it answers, and let the user run TIME: ACL SETUSER %s +time", e.user()))
		return
	}
	slowest, fastest := rates(known)
	judgeRate(r, slowest, fastest, e.Config.LockTTL, e.margin())
}

var errFew = errors.New("it answers too slowly")

// rates are between which Redis's clock ran, in its seconds per second here. Each two readings say something of that.
func rates(readings []reading) (slowest, fastest float64) {
	fastest = math.Inf(1)
	for i, first := range readings {
		for _, last := range readings[i+1:] {
			passed := last.shown.Sub(first.shown).Seconds()
			slowest = max(slowest, passed/last.heard.Sub(first.sent).Seconds())
			fastest = min(fastest, passed/last.sent.Sub(first.heard).Seconds())
		}
	}
	return slowest, fastest
}

// suspicious is a difference that no clock has which is left alone.
const suspicious = 0.01

// judgeRate: a lease of Redis's ends ttl/rate after it began, and its leader believes in
// it for ttl-margin. So a rate of ttl/(ttl-margin) uses the margin up.
func judgeRate(r *Result, slowest, fastest float64, ttl, margin time.Duration) {
	limit := ttl.Seconds() / (ttl - margin).Seconds()
	const remedy = "have the clocks of both machines slewed by NTP, not stepped"
	switch {
	case slowest > limit:
		r.fail(fmt.Sprintf("Redis's clock runs %s than this machine's, and the margin is %v of %v: leases end before their leaders stop", differs(slowest), margin, ttl), remedy)
	case fastest > limit:
		r.warn(fmt.Sprintf("the rates agree within %s, which is not near enough for the margin of %v of %v; the round trips are too long to tell more", percent(fastest-1), margin, ttl), "use a Redis that is nearer, or longer leases")
	case slowest > 1+suspicious, fastest < 1-suspicious:
		r.warn(fmt.Sprintf("Redis's clock runs %s than this machine's: the margin of %v of %v bears that, but one of the two was set or is being stretched", differs((slowest+fastest)/2), margin, ttl), remedy)
	default:
		r.note("the rates agree within %s; elections bear %s (a margin of %v in %v)", percent(max(fastest-1, 1-slowest)), percent(limit-1), margin, ttl)
	}
}

func differs(rate float64) string {
	if rate < 1 {
		return percent(1-rate) + " slower"
	}
	return percent(rate-1) + " faster"
}

func percent(part float64) string {
	if part >= 0.1 {
		return fmt.Sprintf("%.0f %%", 100*part)
	}
	return fmt.Sprintf("%.2g %%", 100*part)
}

// short is a duration with three digits or so.
func short(d time.Duration) time.Duration {
	for unit := time.Second; unit >= time.Microsecond; unit /= 10 {
		if d >= 10*unit {
			return d.Round(unit / 10)
		}
	}
	return d.Round(100 * time.Nanosecond)
}

// wrongClock is zero unless the clocks of this machine and the store show different times.
func (e *target) wrongClock() cause {
	ahead, direction := e.inspectedAt.Sub(e.inspection.Now), "ahead of"
	if e.inspection.Now.IsZero() || ahead.Abs() <= intervals.WrongClock {
		return cause{}
	}
	if ahead < 0 {
		direction = "behind"
	}
	return cause{
		why: fmt.Sprintf("the clock of this machine is %s %s the store's. Who leads doesn't depend on that, but logs and schedules do", text.Duration(ahead.Abs()), direction),
		do:  "have NTP correct the one that is wrong. If that is the store's, and it is behind, stop the instances first: a step forward ends leases early",
	}
}
