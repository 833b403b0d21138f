package checker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// Tenure is an uninterrupted period in which one process believed that it was the leader, or in
// which its work was running.
type Tenure struct {
	Process     string
	Term        int64
	First, Last time.Duration
}

// History collects the records printed by several processes. It is safe for concurrent use.
type History struct {
	mu      sync.Mutex
	records map[string][]Record // keyed by process name
}

// Add adds a record that the named process printed. Process names must be unique, so a restarted
// process needs a new name.
func (h *History) Add(process string, record Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.records == nil {
		h.records = make(map[string][]Record)
	}
	records := h.records[process]
	if record.Kind == Lead || record.Kind == Work {
		replaced := slices.IndexFunc(records, func(r Record) bool { return r.Kind == record.Kind && r.First == record.First })
		if replaced >= 0 {
			records[replaced] = record
			return
		}
	}
	h.records[process] = append(records, record)
}

// Tenures returns the periods during which a process was the leader ([Lead]) or was working
// ([Work]), depending on kind. The result covers all processes and is sorted by start time.
func (h *History) Tenures(kind Kind) []Tenure {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []Tenure
	for process, records := range h.records {
		for _, r := range records {
			if r.Kind == kind {
				all = append(all, Tenure{Process: process, Term: r.Term, First: r.First, Last: r.Last})
			}
		}
	}
	slices.SortFunc(all, func(a, b Tenure) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Process, b.Process))
	})
	return all
}

// Latest returns the period of leadership that started most recently. It reports false if there has
// been none.
func (h *History) Latest() (tenure Tenure, ok bool) {
	tenures := h.Tenures(Lead)
	if len(tenures) == 0 {
		return Tenure{}, false
	}
	return tenures[len(tenures)-1], true
}

// Records returns the records of the given kinds that a process printed, in the order in which it
// printed them.
func (h *History) Records(process string, kinds ...Kind) []Record {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.records[process]), func(r Record) bool { return !slices.Contains(kinds, r.Kind) })
}

// Contains reports whether the process printed a record for which match returns true.
func (h *History) Contains(process string, match func(Record) bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.records[process], match)
}

// Processes returns the sorted names of all processes that have printed a record.
func (h *History) Processes() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.records))
}
