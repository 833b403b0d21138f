package report

import (
	"cmp"
	"slices"
	"time"

	"example.com/leaderelection/contract"
)

// A Segment is a part of an election's timeline. It includes both From and To.
type Segment struct {
	Kind SegmentKind `json:"kind"`
	Term int64       `json:"term"` // for a gap or idle time, the term that ended last before it
	From time.Time   `json:"from"`
	To   time.Time   `json:"to,omitzero"` // zero if the segment lasts until now

	// Lapsed reports that the store knows only the latest time at which Term can have ended.
	Lapsed bool `json:"lapsed,omitempty"`

	// Gap is set for a gap or idle time that has ended, and is its GAP BEFORE in leader history.
	Gap string `json:"gap,omitempty"`
}

// SegmentKind is what the history knows about the time of a [Segment].
type SegmentKind string

// The kinds of segments.
const (
	SegmentLed     SegmentKind = "led"           // a term, including the time that its work took to stop
	SegmentUnused  SegmentKind = "unused"        // a term whose lease was given back before any work started
	SegmentNoStart SegmentKind = "start unknown" // a term that began at some time in the segment
	SegmentNoEnd   SegmentKind = "end unknown"   // a term that ended at some time in the segment
	SegmentGap     SegmentKind = "gap"           // the election needed a leader and had none
	SegmentIdle    SegmentKind = "idle"          // a job was not running, or the work had finished
	SegmentOverlap SegmentKind = "overlap"       // a term ran beside an earlier one
)

// Timeline returns who led when, oldest first. A term's segment covers all the time in which its
// instance may have held the lease. The segments of the past depend on neither the current leader
// nor its lease. In an election that is a job today, all time between terms counts as idle.
func (h History) Timeline() []Segment {
	timeline := []Segment{}
	var vacancy Segment // the time after the terms so far, whose From is zero if that time is unknown
	for i, t := range slices.Backward(h.Terms) {
		if !vacancy.From.IsZero() && t.Began != nil && !t.Began.Before(vacancy.From) {
			ended := vacancy
			ended.To = *t.Began
			ended.Gap = t.formatGap()
			timeline = append(timeline, ended)
		}
		if held := h.segmentOf(i); !held.From.IsZero() {
			timeline = append(timeline, held)
		}
		if t.Overlap > 0 {
			timeline = append(timeline, Segment{Kind: SegmentOverlap, Term: t.Term, From: *t.Began, To: t.Began.Add(FromSeconds(t.Overlap))})
		}
		// After split brain, an earlier term can have ended last.
		if t.Ended == nil || !t.Ended.Before(vacancy.From) {
			vacancy = vacancyAfter(t)
		}
	}
	// A leader without a term is another program. The history does not show when it took the lock.
	if !vacancy.From.IsZero() && h.leader == nil {
		timeline = append(timeline, vacancy)
	}
	slices.SortStableFunc(timeline, func(a, b Segment) int { return a.From.Compare(b.From) })
	return timeline
}

// segmentOf returns the segment of h.Terms[i]. A start or end that the store has lost is replaced
// with the nearest known time of another term. From is zero if the history has no such time.
func (h History) segmentOf(i int) Segment {
	t := h.Terms[i]
	s := Segment{Kind: SegmentLed, Term: t.Term, From: timeOrZero(t.Began), To: timeOrZero(t.Ended), Lapsed: hasLapsed(t.Reason)}
	switch {
	case t.Began == nil:
		s.Kind = SegmentNoStart
		s.From = s.To
		if i+1 < len(h.Terms) {
			earlier := h.Terms[i+1]
			s.From = timeOrZero(cmp.Or(earlier.Ended, earlier.Began, t.Ended))
		}
	case t.Ended == nil && !h.isOngoing(t):
		s.Kind = SegmentNoEnd
		if i > 0 {
			later := h.Terms[i-1]
			s.To = timeOrZero(cmp.Or(later.Began, later.Ended))
		}
	case t.Reason == contract.ReasonUnused:
		s.Kind = SegmentUnused
	}
	if !s.To.IsZero() && s.To.Before(s.From) { // after split brain, or a step of the store's clock
		s.From = s.To
	}
	return s
}

// vacancyAfter returns the segment that starts at the end of t.
func vacancyAfter(t pastTerm) Segment {
	s := Segment{Kind: SegmentGap, Term: t.Term, From: timeOrZero(t.Ended), Lapsed: hasLapsed(t.Reason)}
	if t.idleAfter {
		s.Kind = SegmentIdle
	}
	return s
}
