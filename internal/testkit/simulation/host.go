package simulation

import (
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/leaderelection/register"
)

// host is the simulated database server. It stores the record of one election and reports what a
// register.Entry needs: the record's age, and whether the server may have lost a later one.
type host struct {
	note func(who, format string, args ...any)

	mu sync.Mutex
	// incarnation numbers the server's lifetimes. Each restart and each failover increments it.
	incarnation int
	began       time.Time     // when this incarnation started, by the server's clock
	suspect     bool          // the server was flushed or promoted
	stored                    // the data, which the server can lose
	foreign     time.Time     // when another program's lock expires
	behind      time.Duration // how far the clock was set back
	failure     error         // returned for every request, unless nil
	down        bool
	frozen      bool
	waiting     []func() // requests that arrived while frozen
	watchers    []*watcher

	clockless bool
	raft      bool // simulates etcd, where each incarnation is a new raft term; see etcd.go
	// marks simulates a SQL server. It has a marker, a row that is written after each restart, and
	// reports that it has lost no data since then.
	marks        bool
	marked       time.Time                             // when that marker was written, by the server's clock
	notifyOthers func(register.Entry, register.Change) // notifies watchers of another database; nil if there is none
	knowsRepeats bool                                  // reports success for a change that arrives twice
	isAlone      bool                                  // no replica acknowledges its writes
	alone        atomic.Pointer[host]                  // the old primary, partitioned together with some candidates
	led          stored                                // the last lease that was granted or renewed
	past         []*pastStored
	check        func(before register.Entry, c register.Change) // called for each change that is written
	// alarms is informed of every write, including the grants that elect no leader, for which check
	// is not called. It is nil unless this host stores the election under test.
	alarms *alarms
}

// stored is the server's data. A copy serves as a snapshot.
type stored struct {
	record register.Record
	token  string // identifies the change that wrote the record
	// author is the incarnation that wrote the last change with Stamped set, such as a grant or a
	// renewal. It is 0 if there was none.
	author int
	since  time.Time // when that change was written, by the server's clock

	events []register.Event // the history, oldest first
}

// now returns the time on the server's clock. Like entry, version, swap and write, it requires mu.
func (h *host) now() time.Time { return time.Now().Add(-h.behind) }

func (h *host) entry() register.Entry {
	now := h.now()
	if h.clockless {
		e := register.Entry{Record: h.record, Version: h.version(h.incarnation, false, false), Age: -1, Source: h.basis()}
		if h.author != 0 && (!h.raft || h.author == h.incarnation) {
			e.Memory = register.Forever
		}
		return e
	}
	if h.since.After(now) {
		// The clock went back, so the record's age restarts at zero (F39 in
		// docs/design/failures.md).
		h.since = now
	}
	e := register.Entry{
		Record: h.record, Version: h.version(h.incarnation, h.suspect && h.author == 0, now.Before(h.foreign)),
		Age: now.Sub(h.since), Now: now,
	}
	switch {
	case h.author == h.incarnation:
		e.Memory = register.Forever
	case h.marks:
		e.Memory = max(0, now.Sub(h.marked))
	case h.author == 0 && !h.suspect:
		e.Memory = max(0, now.Truncate(time.Second).Sub(h.began.Truncate(time.Second))) // Redis counts whole seconds
	}
	if now.Before(h.foreign) {
		e.Foreign = &register.Lock{Holder: olderProgram, Left: h.foreign.Sub(now)}
		e.Memory = min(e.Memory, 0)
	}
	return e
}

// version returns the entry's version. It is built from the same parts as the version in the Redis
// store or, if h.marks is set, in the SQL stores.
func (h *host) version(incarnation int, suspect, foreign bool) string {
	if h.marks {
		return h.token + "/" + strconv.Itoa(h.incarnation) + "/" + strconv.FormatInt(h.marked.UnixNano(), 10)
	}
	return h.token + "/" + strconv.Itoa(incarnation) + "/" + strconv.FormatBool(suspect) + "/" + strconv.FormatBool(foreign)
}

func (h *host) swap(token string, c register.Change) (now register.Entry, swapped bool) {
	now = h.entry()
	// As in Redis, a release does not check the server's identity, because it grants nothing. It is
	// accepted with a version from the incarnation that wrote the lease.
	releases := !c.Stamped && c.Claim == "" && c.Version == h.version(h.author, false, h.now().Before(h.foreign))
	if token == h.token || now.Version != c.Version && !releases {
		// A request that arrives twice takes effect once (F07 in docs/design/failures.md).
		return now, token == h.token && h.knowsRepeats
	}
	if !h.isAlone { // a write to a partitioned primary elects no leader
		h.check(now, c)
	}
	return h.write(token, c, h.incarnation), true
}

// write stores a change that was decided in the given incarnation, and notifies the watchers.
func (h *host) write(token string, c register.Change, incarnation int) register.Entry {
	if h.alarms != nil {
		h.alarms.writes(c)
	}
	h.record, h.token = c.Record, token
	h.addEvents(c.Events)
	if c.Stamped {
		h.since, h.author = h.now(), incarnation
	}
	if c.Leads {
		h.led = h.stored
	}
	h.past = append(h.past, &pastStored{time.Now(), h.stored})
	now := h.entry()
	for _, w := range h.watchers {
		if w.cutOff.Load() == h.isAlone && (c.Concerns(w.id) || h.clockless && c.ResetsLeaseTimer(w.id)) {
			w.tell(now)
		}
	}
	if h.notifyOthers != nil {
		h.notifyOthers(now, c)
	}
	return now
}

// isHeld reports whether the record has an unexpired lease.
func (h *host) isHeld() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.record.Claim != "" && h.now().Before(h.since.Add(h.record.Lease))
}

// backoffLeft returns the remaining backoff that blocks elections after work has returned immediately.
func (h *host) backoffLeft() (left time.Duration) {
	h.change(func() {
		if p := h.record.Pause; p != nil && h.record.Brief > 0 {
			left = p.Until.Sub(h.now())
		}
	})
	return min(left, time.Hour)
}

// execute runs a request, now or when the server thaws. It calls refused if the server is down or
// failing.
func (h *host) execute(request func(), refused func(error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.down:
		refused(syscall.ECONNRESET)
	case h.frozen:
		h.waiting = append(h.waiting, func() { go h.execute(request, refused) })
	case h.failure != nil:
		refused(h.failure)
	default:
		request()
	}
}

// change calls how with mu held.
func (h *host) change(how func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	how()
}

// begin starts the server's next incarnation with the given data. Watchers reconnect.
func (h *host) begin(data stored) {
	h.change(func() {
		h.incarnation++
		h.marked = h.now() // as if a candidate of some election wrote the marker at once
		h.stored, h.began, h.suspect, h.down, h.foreign = data, h.now(), false, false, time.Time{}
		for _, w := range h.watchers {
			w.tell(register.Entry{})
		}
	})
}

func (h *host) snapshot() (data stored) {
	h.change(func() { data = h.stored })
	return data
}

// thaw unfreezes the server, which then runs the requests that arrived in the meantime.
func (h *host) thaw() {
	h.change(func() {
		h.frozen = false
		for _, request := range h.waiting {
			request()
		}
		h.waiting = nil
	})
}

// before returns what the server had stored at that time.
func (h *host) before(moment time.Time) (data stored) {
	h.change(func() {
		for _, past := range h.past {
			if past.at.After(moment) {
				break
			}
			data = past.stored
		}
	})
	return data
}

// pastStored is the data that the server stored at a past time.
type pastStored struct {
	at time.Time
	stored
}
