package register

import (
	"cmp"
	"time"

	"example.com/leaderelection/contract"
)

// Orders holds an election's pending admin requests and its preferred candidate. They can keep a
// free lease from being granted, and can make a leader release its lease voluntarily. They never
// decide which candidate holds the lease.
type Orders struct {
	Asked *contract.StepDown `json:",omitempty"` // the holder has been asked to step down
	Named bool               `json:",omitempty"` // the holder was the named successor and cannot be preempted
	Pause *contract.Pause    `json:",omitempty"`

	// Best is the follower with the highest priority. Only that follower has to write its presence
	// to the record.
	Best *contract.Presence `json:",omitempty"`

	// A free lease is reserved once, briefly, for the named successor Heir or, if Heir is empty,
	// for Best. Reserved is when the reservation ends, not counting the extension for [Deaf]. It is
	// zero if the lease has not been reserved since it became free.
	Heir     string    `json:",omitempty"`
	Reserved time.Time `json:",omitzero"`
}

const (
	maxIndefinitePause = 365 * 24 * time.Hour      // how long an indefinite pause lasts without candidates
	maxTimedPause      = 10 * 365 * 24 * time.Hour // limit for a pause with a duration
	maxNameLen         = 1024                      // limit in bytes for the requester and the successor
	week               = 7 * 24 * time.Hour
)

// reservedFor is how long a reservation lasts. One round trip is enough, because the preferred
// candidate has been notified.
const reservedFor = time.Second

// afterGrant returns the orders that carry over into a new term of the candidate id.
func (o Orders) afterGrant(id string) Orders {
	orders := Orders{Named: o.Heir == id && id != "", Best: o.Best}
	if o.Best != nil && o.Best.ID == id {
		orders.Best = nil
	}
	return orders
}

// afterRelease returns the orders that carry over after a release.
func (o Orders) afterRelease(now time.Time) Orders {
	orders := Orders{Pause: o.Pause, Best: o.Best}
	if o.Asked != nil && o.Asked.To != "" {
		orders.Heir, orders.Reserved = o.Asked.To, now.Add(reservedFor)
	}
	return orders
}

// afterRecovery returns the orders that carry over into a term that the server had forgotten. An
// active pause was requested after the data loss, so its step-down request still applies to the
// leader.
func (e Entry) afterRecovery() Orders {
	kept := Orders{Pause: e.Pause, Best: e.Best}
	// A pause that is no longer active ended earlier, and came back with a restored backup (F12 in
	// docs/failures.md).
	if e.isPaused() {
		kept.Asked = e.Asked
	}
	return kept
}

// firstToNotify returns the candidate, if any, that should be notified of a free lease first.
func (o Orders) firstToNotify() []string {
	switch {
	case o.Heir != "":
		return []string{o.Heir}
	case o.Best != nil:
		return []string{o.Best.ID}
	default:
		return nil
	}
}

func (e Entry) isPaused() bool { return e.isPausedAt(e.Now) }

func (o Orders) isPausedAt(now time.Time) bool {
	return o.Pause != nil && (o.Pause.Until.IsZero() || now.Before(o.Pause.Until))
}

// isReserved reports whether a reservation is in effect. It ignores a reservation that is too far
// in the future because a clock was set back (F39 in docs/failures.md). If the server has no clock,
// the candidates' clocks may differ by up to the length of a reservation.
func (e Entry) isReserved() bool {
	return e.reservation() > 0 && !e.Reserved.After(e.Now.Add(2*reservedFor))
}

// reservation returns the time left on the reservation. The extra wait for polling candidates is
// not included in Reserved, because earlier releases would mistake it for a clock that was set
// back.
func (e Entry) reservation() time.Duration { return e.Reserved.Add(e.pollingWait()).Sub(e.Now) }

// best returns the preferred follower, or nil if none is present.
func (e Entry) best() *contract.Presence {
	if e.Best == nil || !e.Now.Before(e.Best.Until) {
		return nil
	}
	return e.Best
}

// preferred returns the candidate that gets a chance at a free lease before bid does, or "" if
// there is none.
func (e Entry) preferred(bid contract.Bid) string {
	if e.isReserved() && e.Heir != "" {
		if e.Heir == bid.ID {
			return ""
		}
		return e.Heir
	}
	best := e.best()
	if e.Claim == "" && e.Brief > 1 { // all preferred candidates may be unable to do the work
		return ""
	}
	if best == nil || best.ID == bid.ID || best.Priority <= bid.Priority || !e.Reserved.IsZero() && !e.isReserved() {
		return ""
	}
	return best.ID
}

// vacancy decides whether bid can be granted a free lease, and returns Vacant if so. Otherwise it
// returns Paused or Reserved, along with any change to write.
func (e Entry) vacancy(bid contract.Bid, absent string) (*Change, contract.Verdict) {
	preferred := e.preferred(bid)
	switch {
	case e.isPaused():
		return e.maintainPause(), contract.Paused
	case preferred == "" || preferred == absent:
		return nil, contract.Vacant
	case e.isReserved():
		return nil, contract.Reserved
	}
	c := e.change()
	c.Heir, c.Reserved = "", e.Now.Add(reservedFor)
	c.Tell = []string{preferred}
	return c, contract.Reserved
}

// maintainPause returns the change needed to make a pause last exactly as long as intended, or nil
// if none is needed.
func (e Entry) maintainPause() *Change {
	c := e.change()
	switch ahead := e.Pause.Since.Sub(e.Now); {
	case ahead > time.Second: // the server's clock was set back (F39 in docs/failures.md)
		moved := *e.Pause
		moved.Since = e.Now
		if !moved.Until.IsZero() {
			moved.Until = moved.Until.Add(-ahead)
		}
		c.Pause = &moved
	case e.Age > 24*time.Hour: // a database may drop a record that is never written
		c.expire(e)
		c.stamp(e.Now, 0, 0)
	default:
		return nil
	}
	return c
}

// Follow returns the rule that a candidate applies after its bid was refused. It records that the
// candidate has the highest priority among the followers, or that the leader should step down in
// its favor (see leaderelection.WithPreemption). The candidate must be able to receive
// notifications; otherwise followPolling applies.
func Follow(bid contract.Bid) Rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		c := e.change()
		best, lifetime := e.best(), presence(bid.Candidate)
		isBest := best == nil && bid.Priority != 0 || best != nil && best.Priority < bid.Priority ||
			best != nil && best.ID == bid.ID && best.Until.Sub(e.Now) < lifetime/2
		if isBest {
			c.Best = &contract.Presence{ID: bid.ID, Priority: bid.Priority, Until: e.Now.Add(lifetime)}
		}
		preempts := bid.Preempts && e.isLed() && e.quarantine() == 0 && bid.Priority > e.Priority && e.Asked == nil && !e.Named && !e.isPaused() &&
			!e.Preempted.blocks(bid, e.Now)
		if preempts {
			c.Preempted = e.Preempted.next(bid, e.Now)
			c.requestStepDown(contract.StepDown{By: bid.ID})
		}
		if !isBest && !preempts {
			c = nil
		}
		return c, contract.Held, nil
	}
}

// presence returns how long a candidate counts as present after a request.
func presence(c contract.Candidate) time.Duration { return 2*c.Retry + c.TTL }

// requestStepDown records a step-down request and notifies the holder, which learns of the request
// at its next renewal at the latest.
func (c *Change) requestStepDown(order contract.StepDown) {
	c.Asked = &order
	c.Tell = []string{c.Holder}
	c.Events = append(c.Events, Event{Kind: contract.OrderStepDown.String(), Term: c.Term, Holder: c.Holder, By: order.By, To: order.To})
}

// Steer returns the rule that carries out an admin request. See [contract.Store.Steer].
func Steer(order contract.Order) Rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		switch {
		case e.Remembered: // times must be based on the server's current time, so reload the entry
			return nil, 0, nil
		case order.Kind == contract.OrderStepDown:
			return e.stepDown(order)
		case order.Kind == contract.OrderPause:
			return e.pause(order), contract.Granted, nil
		case order.Kind == contract.OrderForget:
			return Forget(order.JobToo)(e)
		case order.Kind == contract.OrderEndQuarantine:
			return e.endQuarantine(order)
		case order.Kind == contract.OrderRollCall, order.Kind == contract.OrderStrikeOff:
			return e.updateMembers(order), contract.Granted, nil
		case !e.isPaused():
			return Read(e)
		}
		c := e.change()
		c.Pause = nil
		if c.Run == nil && c.Undone == nil {
			c.Keep = 0
		}
		c.Vacant = e.lease() == 0
		c.Events = []Event{{Kind: order.Kind.String(), By: order.By}}
		return c, contract.Granted, nil
	}
}

func (e Entry) stepDown(order contract.Order) (*Change, contract.Verdict, error) {
	asked := contract.StepDown{By: order.By, To: order.To}
	switch {
	case order.Term != 0 && e.Term > order.Term: // a duplicate of a request that was already carried out
		return nil, contract.Lost, nil
	case !e.isLed():
		return Read(e)
	case e.quarantine() > 0: // no candidate could succeed the leader
		return nil, contract.Quarantined, nil
	case e.isPaused(): // no candidate could succeed the leader
		return nil, contract.Paused, nil
	case order.To == e.Holder:
		return nil, contract.Held, nil
	case e.Asked != nil && *e.Asked == asked:
		return nil, contract.Granted, nil
	}
	c := e.change()
	c.requestStepDown(asked)
	return c, contract.Granted, nil
}

func (e Entry) pause(order contract.Order) *Change {
	c := e.change()
	c.Pause = &contract.Pause{By: order.By, Since: e.Now}
	if order.For > 0 {
		c.Pause.Until = e.Now.Add(order.For)
	}
	c.Keep = max(c.Keep, cmp.Or(order.For, maxIndefinitePause)+week) // retain the record even without candidates
	c.Events = []Event{{Kind: order.Kind.String(), By: order.By, For: order.For}}
	if !order.KeepLeader && e.Asked == nil { // even if the server has lost the record of the leader
		c.Asked = &contract.StepDown{By: order.By}
		c.Tell = []string{e.Holder}
	}
	return c
}
