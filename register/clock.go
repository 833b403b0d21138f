package register

import "time"

// A serverClock detects that the server's wall clock was stepped forward, by comparing the times
// that the server reports with this process's monotonic clock. The server measures [Entry.Age] and
// [Entry.Memory] on its wall clock, so after a step both are too high, and a lease that is still
// held seems to have expired (F47 in docs/design/failures.md).
//
// A step is detected only if no network delay can explain it, so a slow reply does not delay a
// failover. The price is that a step can hide in the time that the fastest recent request took to
// reach the server. The safety margin absorbs that time.
type serverClock struct {
	// The server's clock showed at most reading at the local time readAt. Both are zero until the
	// first reply.
	reading, readAt time.Time

	steppedAt time.Time // when the last step was noticed; zero if there was none
}

const (
	// stepTolerance allows for clocks with a coarse resolution.
	stepTolerance = 20 * time.Millisecond

	// driftDivisor limits what counts as drift to one part in 1,000, which ordinary clocks stay well
	// below. A clock that gains more is treated as if it were stepped repeatedly.
	driftDivisor = 1000
)

// latest returns the latest time that the server's clock can show at the local time now, unless it
// was stepped.
func (c *serverClock) latest(now time.Time) time.Time {
	elapsed := now.Sub(c.readAt)
	return c.reading.Add(elapsed + elapsed/driftDivisor)
}

// check notices a step if reported, a time that has just arrived from the server, is too late.
func (c *serverClock) check(reported, now time.Time) {
	if !c.readAt.IsZero() && reported.Sub(c.latest(now)) > stepTolerance {
		*c = serverClock{reading: reported, readAt: now, steppedAt: now}
	}
}

// calibrate takes the server's time from the reply to a request that was sent at the given time. It
// keeps the reading that gives the lowest bound, so a slow reply cannot hide a later step, and
// small steps add up until they are noticed.
func (c *serverClock) calibrate(reported, sent time.Time) {
	if c.readAt.IsZero() || reported.Before(c.latest(sent)) {
		c.reading, c.readAt = reported, sent
	}
}

// distrust limits the durations that the server has measured across a step to the time that this
// process can vouch for. watched is how long ago this process first saw the record's stamp, so a
// lease expires even if the steps continue.
func (c *serverClock) distrust(entry Entry, watched time.Duration, now time.Time) Entry {
	steady := now.Sub(c.steppedAt) // the longest Duration if there was no step
	entry.Age = min(entry.Age, max(steady, watched))
	if entry.Memory != Forever {
		entry.Memory = min(entry.Memory, steady)
	}
	return entry
}
