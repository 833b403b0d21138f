package register

import "time"

// A serverClock detects that the server's wall clock was stepped forward, by comparing the times
// that the server reports with this process's monotonic clock. The server uses its wall clock to
// measure how long ago a lease was granted or renewed ([Entry.Age]), and for how long it has lost
// no data ([Entry.Memory]). So after a step both are too high, and a lease that is still held seems
// to have expired (F47 in docs/design/failures.md).
//
// A step is detected only if no network delay can explain it, so a slow reply does not delay a
// failover. The price is that a small step goes unnoticed: one that is shorter than the time that
// the fastest recent request took to reach the server. The leader's safety margin covers an error
// of that size.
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

// readClocks checks the server's time in entry for a step. It uses two serverClocks, and returns
// both: one with this election's earlier readings, and one with the readings of all elections on
// the same server. The shared clock protects an election that has no earlier readings because this
// process has only just joined it, for example as a shard's new standby.
//
// For a reply, sent is when the request was sent. For a notification, sent is zero, and the stored
// clocks are not updated, because a notification's time must not affect other entries. s.mu must be
// held.
func (s *Store) readClocks(k *cacheEntry, entry Entry, sent, now time.Time) [2]serverClock {
	isReply := !sent.IsZero()
	if isReply {
		k.server = s.serverOf(entry)
	}
	own := k.clock
	shared, isKnown := s.clocks[k.server]
	if !isKnown {
		// The server is unknown, but it may be this election's previous server with a new identity
		// after a restart. So start from the election's own readings.
		shared = own
	}
	own.check(entry.Now, now)
	shared.check(entry.Now, now)
	if isReply {
		own.calibrate(entry.Now, sent)
		shared.calibrate(entry.Now, sent)
		k.clock = own
		if k.server != "" {
			s.clocks[k.server] = shared
		}
	}
	return [2]serverClock{own, shared}
}

// serverOf names the server whose clock a reply reports. It returns "" if there is no clock, or if
// the server does not identify itself. Such a server could be any node of a cluster, and the
// differences between the nodes' clocks would look like steps.
func (s *Store) serverOf(reply Entry) string {
	locator, ok := s.register.(Locator)
	switch {
	case reply.Now.IsZero():
		return ""
	case ok:
		return locator.Locate(reply).Server
	default:
		return "the only server"
	}
}

// latest returns the latest time that the server's clock can show at the local time now, unless it
// was stepped.
func (c *serverClock) latest(now time.Time) time.Time {
	elapsed := now.Sub(c.readAt)
	return c.reading.Add(elapsed + elapsed/driftDivisor)
}

// check records a step if reported, a time that has just arrived from the server, is later than the
// server's clock could show without a step.
func (c *serverClock) check(reported, now time.Time) {
	if !c.readAt.IsZero() && reported.Sub(c.latest(now)) > stepTolerance {
		*c = serverClock{reading: reported, readAt: now, steppedAt: now}
	}
}

// calibrate takes the server's time from the reply to a request that was sent at the given time. It
// keeps either the old or the new reading, whichever makes the method latest return the earlier
// time. A slow reply therefore cannot hide a later step, and small steps add up until they are
// noticed.
func (c *serverClock) calibrate(reported, sent time.Time) {
	if c.readAt.IsZero() || reported.Before(c.latest(sent)) {
		c.reading, c.readAt = reported, sent
	}
}

// distrust limits entry.Age and entry.Memory, which are too high if the server measured them across
// a step of its clock. Both are limited to the time since the last step was noticed, except that a
// Memory of Forever, which means that no data was lost, is kept. Age may also be as high as
// watched, which is how long ago this process first saw the write from which Age counts, so that a
// lease still expires if the clock is stepped again and again.
func (c *serverClock) distrust(entry Entry, watched time.Duration, now time.Time) Entry {
	steady := now.Sub(c.steppedAt) // the longest Duration if there was no step
	entry.Age = min(entry.Age, max(steady, watched))
	if entry.Memory != Forever {
		entry.Memory = min(entry.Memory, steady)
	}
	return entry
}
