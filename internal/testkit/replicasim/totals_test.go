package replicasim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
)

// totals summarize the runs.
type totals struct {
	mu             sync.Mutex
	runs           byMode
	violated       byMode
	limits         map[string]limitTotals
	jobs, repeated [2]int // without and with a waiting machine
}

type byMode [mixed + 1]int

type limitTotals struct {
	excused byMode
	longest time.Duration // of the overlaps that no other limit explains
}

func (s *totals) add(r *run) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs[r.mode()]++
	if len(r.violations) > 0 {
		s.violated[r.mode()]++
	}
	for _, known := range allLimits {
		sum := s.limits[known.name]
		if slices.ContainsFunc(r.violations, func(v violation) bool { return slices.Contains(v.excuses, known.name) }) {
			sum.excused[r.mode()]++
		}
		for _, o := range r.overlaps {
			if slices.Equal(o.excuses, []string{known.name}) {
				sum.longest = max(sum.longest, o.to-o.from)
			}
		}
		s.limits[known.name] = sum
	}
	if r.job != nil {
		kind := 0
		if r.job.hasWaiter {
			kind = 1
		}
		s.jobs[kind]++
		if r.job.runs > 1 {
			s.repeated[kind]++
		}
	}
}

func (s *totals) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "\twithout acknowledgments\twith them\tmixed\tlongest overlap")
	_, _ = fmt.Fprintf(table, "seeds\t%d\t%d\t%d\t\n", s.runs[withoutAcks], s.runs[withAcks], s.runs[mixed])
	_, _ = fmt.Fprintf(table, "with any violation\t%s\n", s.shares(s.violated))
	for _, known := range allLimits {
		if sum := s.limits[known.name]; sum.excused != (byMode{}) {
			_, _ = fmt.Fprintf(table, "excused by %q\t%s%v\n", known.name, s.shares(sum.excused), sum.longest.Round(tick))
		}
	}
	_ = table.Flush()
	fmt.Fprintf(&text, "jobs that ended up to 14s after a planned failover and ran again: %d of %d with a waiting machine, %d of %d with a later start\n",
		s.repeated[1], s.jobs[1], s.repeated[0], s.jobs[0])
	return text.String()
}

// shares returns a cell for each mode.
func (s *totals) shares(counts byMode) string {
	var cells strings.Builder
	for m, count := range counts {
		fmt.Fprintf(&cells, "%.2f%%\t", 100*float64(count)/float64(max(s.runs[m], 1)))
	}
	return cells.String()
}
