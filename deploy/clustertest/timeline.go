package clustertest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A shift is the work of one pod in one term, from its first logged step to its last.
type shift struct {
	pod, term   string
	first, last time.Time
}

func (s shift) String() string {
	const clock = "15:04:05.000"
	return fmt.Sprintf("%s in term %s from %s to %s", s.pod, s.term, s.first.Format(clock), s.last.Format(clock))
}

// A step is one "WORK election pod term milliseconds" line, which the test application in directory
// workload logs repeatedly while it works.
type step struct {
	pod, term string
	at        time.Time
}

// A timeline is the steps of one election, in chronological order.
type timeline []step

// parseTimelines extracts each election's timeline from container logs.
func parseTimelines(logs string) map[string]timeline {
	timelines := map[string]timeline{}
	for line := range strings.Lines(logs) {
		_, rest, _ := strings.Cut(line, " WORK ")
		fields := strings.Fields(rest)
		if len(fields) != 4 || !strings.HasSuffix(line, "\n") {
			continue
		}
		if millis, err := strconv.ParseInt(fields[3], 10, 64); err == nil {
			timelines[fields[0]] = append(timelines[fields[0]], step{fields[1], fields[2], time.UnixMilli(millis)})
		}
	}
	for _, steps := range timelines {
		slices.SortFunc(steps, func(a, b step) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.term, b.term)) })
	}
	return timelines
}

// shifts groups the steps by pod and term, in the order in which the shifts started.
func (tl timeline) shifts() (shifts []shift) {
	for _, s := range tl {
		i := slices.IndexFunc(shifts, func(known shift) bool { return known.pod == s.pod && known.term == s.term })
		if i < 0 {
			shifts = append(shifts, shift{s.pod, s.term, s.at, s.at})
		} else {
			shifts[i].last = s.at
		}
	}
	return shifts
}

// checkExclusive returns an error if a shift started before the previous one had ended.
func (tl timeline) checkExclusive() error {
	shifts := tl.shifts()
	for i := 1; i < len(shifts); i++ {
		if shifts[i].first.Before(shifts[i-1].last) {
			return fmt.Errorf("two workers at once: %v, and %v", shifts[i-1], shifts[i])
		}
	}
	return nil
}

// since returns the steps from start on, preceded by the last step before start.
func (tl timeline) since(start time.Time) timeline {
	i, _ := slices.BinarySearchFunc(tl, start, func(s step, at time.Time) int { return s.at.Compare(at) })
	return tl[max(i-1, 0):]
}

// longestGap returns the longest time between two consecutive steps.
func (tl timeline) longestGap() (longest time.Duration) {
	for i := 1; i < len(tl); i++ {
		longest = max(longest, tl[i].at.Sub(tl[i-1].at))
	}
	return longest
}
