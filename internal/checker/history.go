package checker

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// Reign is one unbroken belief of one process: that it leads, or may work.
type Reign struct {
	Process     string
	Term        int64
	First, Last time.Duration
}

// History collects what several processes print. It is safe for concurrent use.
type History struct {
	mu      sync.Mutex
	records map[string][]Record // of each process
}

// Add takes in what a process printed. Its name must be its own: a process that
// is started again takes a new one.
func (h *History) Add(process string, record Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.records == nil {
		h.records = make(map[string][]Record)
	}
	own := h.records[process]
	if record.Kind == Lead || record.Kind == Work {
		replaced := slices.IndexFunc(own, func(r Record) bool { return r.Kind == record.Kind && r.First == record.First })
		if replaced >= 0 {
			own[replaced] = record
			return
		}
	}
	h.records[process] = append(own, record)
}

// Reigns returns the beliefs of that kind (Lead or Work) of all processes, in
// the order in which they began.
func (h *History) Reigns(kind Kind) []Reign {
	h.mu.Lock()
	defer h.mu.Unlock()
	var all []Reign
	for process, own := range h.records {
		for _, r := range own {
			if r.Kind == kind {
				all = append(all, Reign{Process: process, Term: r.Term, First: r.First, Last: r.Last})
			}
		}
	}
	slices.SortFunc(all, func(a, b Reign) int {
		return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Process, b.Process))
	})
	return all
}

// Latest returns the reign that began last; ok is false before the first one.
func (h *History) Latest() (reign Reign, ok bool) {
	reigns := h.Reigns(Lead)
	if len(reigns) == 0 {
		return Reign{}, false
	}
	return reigns[len(reigns)-1], true
}

// Records returns what a process printed of these kinds, in the order in which it did.
func (h *History) Records(process string, kinds ...Kind) []Record {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(h.records[process]), func(r Record) bool { return !slices.Contains(kinds, r.Kind) })
}

// Told reports whether a process printed a record like that.
func (h *History) Told(process string, like func(Record) bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.records[process], like)
}

// Processes returns the names of all that have printed anything, sorted.
func (h *History) Processes() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.records))
}
