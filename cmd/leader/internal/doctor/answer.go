package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// Electable says whether a candidate would be granted the lease, once that is free.
type Electable string

// What can be said of that.
const (
	Yes      Electable = "yes"
	No       Electable = "no"
	NotKnown Electable = "unknown"
)

// Answer is what all checks come to. It has one cause: the one to mend first. Its field names are an interface.
type Answer struct {
	Electable Electable `json:"electable"`
	Summary   string    `json:"summary"`
	Since     time.Time `json:"leaderlessSince,omitzero"` // zero if somebody leads, or the store doesn't know
	At        time.Time `json:"at,omitzero"`              // by the clock of the store; zero if the election could not be read
	Cause     string    `json:"cause,omitempty"`
	Do        string    `json:"do,omitempty"`
	Then      string    `json:"then,omitempty"`

	TakingPart []Instance `json:"takingPart"`
	Similar    []Similar  `json:"similar"`
}

// Instance is one that takes part. What the store doesn't know of it is zero.
type Instance struct {
	ID       string  `json:"id"`
	Leads    bool    `json:"leads"`
	Host     string  `json:"host,omitempty"`
	TTL      float64 `json:"ttlSeconds,omitempty"`
	Priority int     `json:"priority,omitempty"`
	Note     string  `json:"note,omitempty"`
}

func (e *target) answer(results []Result) Answer {
	c := e.firstCause(results)
	a := Answer{Electable: e.electable(), Cause: c.why, Do: c.do, Then: c.then, TakingPart: []Instance{}, Similar: []Similar{}}
	now := e.inspection
	leads := now.Leader != nil && !isLapsed(now)
	if leads && now.Remaining >= 0 { // a lock without an end may be of a program that is long gone
		a.Summary = now.Leader.InstanceID + map[Electable]string{
			Yes: " leads", No: " holds the lease, but NOBODY ELSE CAN BE ELECTED", NotKnown: " holds the lease. NOT KNOWN whether another can be elected",
		}[a.Electable]
	} else {
		a.Summary = map[Electable]string{
			Yes: "nobody leads, but a candidate can be elected", No: "NOBODY CAN BE ELECTED", NotKnown: "NOT KNOWN whether anybody can be elected",
		}[a.Electable]
	}
	if e.inspectErr != nil {
		return a
	}
	a.At, a.TakingPart = now.Now.UTC(), e.takingPart()
	switch {
	case isLapsed(now):
		a.Since = now.Leader.LastHeartbeat.Add(now.Lease.TTL).UTC()
	case !leads && len(now.Terms) > 0 && now.Terms[0].Term == now.Term: // else the history lacks the last term
		a.Since = now.Terms[0].Ended.UTC()
	}
	return a
}

func (e *target) electable() Electable {
	now, err := e.inspection, e.played.err
	known := refusalOf(cmp.Or(err, e.inspectErr))
	switch {
	case known != nil && known.hits == allWrites, e.obstacle != cause{}:
		return No
	case e.inspectErr != nil:
		return NotKnown
	case now.Pause != nil, now.Verdict == contract.Quarantined, now.Remaining < 0, isRenewed(now) && now.Remaining > max(now.Lease.TTL, e.usual()):
		return No
	case known != nil && known.hits == newRows && now.Term != 0:
		return NotKnown
	case err != nil && !isForbidden(err) && !isUnanswered(err):
		return No
	case e.evicts, isUnanswered(err), isForbidden(err) && !isRenewed(now):
		return NotKnown
	default:
		return Yes
	}
}

// firstCause begins with the store, since no order is taken before that works. Checks of the store go from the ground up.
func (e *target) firstCause(results []Result) cause {
	of := func(check string, status Status) (c cause) {
		if i := slices.IndexFunc(results, func(r Result) bool { return r.Status == status && cmp.Or(check, r.Check) == r.Check }); i >= 0 {
			c = results[i].cause
		}
		return c
	}
	failed := of("", Fail)
	if known := refusalOf(cmp.Or(e.played.err, e.inspectErr)); known != nil {
		return known.cause
	}
	if e.obstacle != (cause{}) {
		return e.obstacle
	}
	if e.evicts {
		return of("eviction", Fail)
	}
	if e.inspectErr != nil || e.played.err != nil && !isForbidden(e.played.err) {
		return cmp.Or(failed, of("permissions", Warn), of("election", Warn))
	}
	if waits := e.waits(); len(waits) > 0 {
		return waits[0].cause
	}
	return cmp.Or(failed, e.twin, e.full, e.failedRun(), e.interruption(), e.vacancy(), e.degraded, e.wrongClock(), e.lostLease())
}

// vacancy is why nobody leads although somebody could, zero if that is in order.
func (e *target) vacancy() cause {
	const start = "start an instance. If one runs, read its log, and compare its --key and its URL with these"
	switch now := e.inspection; {
	case now.Leader != nil && !isLapsed(now), now.LastRun() != nil, len(now.Present) > 0: // a job has a leader only while it runs
		return cause{}
	case now.Term == 0:
		return cause{why: "there is no election of this name in this store", do: start}
	default:
		return cause{why: "no instance asks for the lease", do: start}
	}
}

// takingPart has the leader first. Of a candidate, a store knows the name, and perhaps the priority.
func (e *target) takingPart() []Instance {
	now, all := e.inspection, []Instance{}
	for _, c := range now.Present {
		one := Instance{ID: c.ID, Priority: c.Priority}
		if left := c.Until.Sub(now.Now); left > 3*e.usual() { // it counts for a TTL and two retry intervals
			one.Note = fmt.Sprintf("counts as present for another %s: it has, or had, a very long --ttl or --retry", text.Duration(left))
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b Instance) int { return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.ID, b.ID)) })
	if l := now.Leader; l != nil && !isLapsed(now) {
		leader := Instance{ID: l.InstanceID, Leads: true, Host: l.Hostname, TTL: now.Lease.TTL.Seconds(), Priority: now.Lease.Priority}
		leader.Note = "its program is " + text.Program(l.Program, l.Term)
		all = slices.Insert(all, 0, leader)
	}
	return all
}
