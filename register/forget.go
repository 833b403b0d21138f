package register

import (
	"context"
	"maps"
	"slices"
	"time"

	"example.com/leaderelection/contract"
)

// Lister is a Register whose records don't end by themselves. A Store over it forgets those that
// nobody has written for as long as they are to be kept. Implement [Pager] too if there can be many.
type Lister interface {
	// List returns records by election: all but those, perhaps, that a leader has written within the
	// time idle.
	List(ctx context.Context, idle time.Duration) (map[string]Record, error)
}

// Unreadable is what List returns of a record that can't be read. The election is there: whoever asks for
// it is told what is wrong.
var Unreadable = Record{Holder: "?"}

// Elections returns the names of all elections there are, sorted.
func Elections(ctx context.Context, from Lister) ([]string, error) {
	records, err := from.List(ctx, 0)
	maps.DeleteFunc(records, func(_ string, r Record) bool { return r.isForgotten() })
	return slices.Sorted(maps.Keys(records)), err
}

// Forget removes an election in which nobody leads, or may lead: with the last run of a job, if jobToo.
func Forget(jobToo bool) Rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		longest := max(e.TTL, e.SeenTTL)
		switch {
		case e.Remembered: // it may have been used since
			return nil, 0, nil
		case e.isTaken(), e.quarantine() > 0, e.isPaused():
			return Read(e)
		case e.isForgotten():
			return nil, contract.Vacant, nil
		case e.Run != nil && !jobToo:
			return nil, contract.Done, nil
		case longest > 0 && e.hasForgotten(longest): // a leader that the server has forgotten would lose its term
			return e.suspect(longest, 0), contract.Quarantined, nil
		}
		c := &Change{Version: e.Version, Forgets: true}
		c.Term, c.TTL, c.Stamp = max(e.Term, e.SeenTerm), longest, e.Stamp
		c.keepTerm(e.Now)
		return c, contract.Granted, nil
	}
}

// keepTerm keeps a term that is ahead of the clock, since that was wrong: until the clock has passed it,
// a new record would begin with a lower one, which fences refuse.
func (c *Change) keepTerm(now time.Time) {
	c.Keep = max(c.Keep, min(time.UnixMicro(c.Term).Sub(now), longestKept))
}

// isForgotten reports whether there is nothing in the record that people would miss.
func (r Record) isForgotten() bool {
	return r.Holder == "" && r.Run == nil && r.Pause == nil && r.Quarantine == 0
}

// isOver reports whether the record has been kept for long enough.
func (r Record) isOver(now time.Time) bool {
	written := time.UnixMicro(r.Stamp)
	if r.Pause != nil && r.Pause.Since.After(written) {
		written = r.Pause.Since
	}
	return !r.isForgotten() && now.Sub(written) > max(week, r.Keep)
}

// expire is Forget for a record that is over.
func expire(e Entry) (*Change, contract.Verdict, error) {
	if !e.isOver(e.Now) {
		return nil, contract.Vacant, nil
	}
	e.Pause = nil // Keep is longer than any pause is meant to last
	if !e.written.IsZero() {
		// A server without a clock is under suspicion until the next stamp, and a quarantine would have the record
		// kept anew, each time. It needs none: there, a bid that finds no record begins one.
		e.Memory = Forever
	}
	return Forget(true)(e)
}
