package simulation

import (
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/leaderelection/register"
)

// host is where the database runs. It keeps the record of one election, and tells what a register.Entry
// needs: how old that is, and whether this server may have lost a later one.
type host struct {
	note func(who, format string, args ...any)

	mu       sync.Mutex
	life     int           // of the server: each restart, and each replica that takes its place, begins another
	began    time.Time     // this life, by the server's clock
	suspect  bool          // it was flushed, or promoted
	stored                 // by the server, and lost with it
	foreign  time.Time     // until when another program has the lock
	behind   time.Duration // by how much its clock was set back
	failure  error         // what it answers; nil if all is well
	down     bool
	frozen   bool
	waiting  []func() // arrived while it is frozen
	watchers []*watcher

	clockless    bool
	raft         bool                                  // it is etcd, and each life is another raft term: see etcd.go
	marks        bool                                  // it is a SQL server, whose memory counts from the restart mark
	marked       time.Time                             // when that mark was written, by the server's clock
	notifyOthers func(register.Entry, register.Change) // notifies watchers of another database; nil if there is none
	knowsRepeats bool                                  // it says of a change that arrives twice that it is written
	isAlone      bool                                  // no replica acknowledges anything
	alone        atomic.Pointer[host]                  // the old primary, which is cut off with some of the candidates
	led          stored                                // the last lease that was granted or renewed
	past         []*pastStored
	check        func(before register.Entry, c register.Change) // each change that is written
}

// stored is a snapshot, too.
type stored struct {
	record register.Record
	token  string    // of the change that has written it
	author int       // the life that wrote the last stamped change; 0 for none
	since  time.Time // when that was, by the server's clock
}

// now is the server's clock. mu is held, as in all that follows.
func (h *host) now() time.Time { return time.Now().Add(-h.behind) }

func (h *host) entry() register.Entry {
	now := h.now()
	if h.clockless {
		e := register.Entry{Record: h.record, Version: h.version(h.life, false, false), Age: -1, Source: h.basis()}
		if h.author != 0 && (!h.raft || h.author == h.life) {
			e.Memory = register.Forever
		}
		return e
	}
	if h.since.After(now) {
		h.since = now // the clock went back, so that time counts anew (F39)
	}
	e := register.Entry{
		Record: h.record, Version: h.version(h.life, h.suspect && h.author == 0, now.Before(h.foreign)),
		Age: now.Sub(h.since), Now: now,
	}
	switch {
	case h.author == h.life:
		e.Memory = register.Forever
	case h.marks:
		e.Memory = max(0, now.Sub(h.marked))
	case h.author == 0 && !h.suspect:
		e.Memory = max(0, now.Truncate(time.Second).Sub(h.began.Truncate(time.Second))) // as Redis counts
	}
	if now.Before(h.foreign) {
		e.Foreign = &register.Lock{Holder: olderProgram, Left: h.foreign.Sub(now)}
		e.Memory = min(e.Memory, 0)
	}
	return e
}

// version covers what that of Redis does, or that of a SQL server.
func (h *host) version(life int, suspect, foreign bool) string {
	if h.marks {
		return h.token + "/" + strconv.Itoa(h.life) + "/" + strconv.FormatInt(h.marked.UnixNano(), 10)
	}
	return h.token + "/" + strconv.Itoa(life) + "/" + strconv.FormatBool(suspect) + "/" + strconv.FormatBool(foreign)
}

func (h *host) swap(token string, c register.Change) (now register.Entry, swapped bool) {
	now = h.entry()
	releases := !c.Stamped && c.Claim == "" && c.Version == h.version(h.author, false, h.now().Before(h.foreign)) // without a look at which server this is
	if token == h.token || now.Version != c.Version && !releases {
		return now, token == h.token && h.knowsRepeats // (F07)
	}
	if !h.isAlone { // nobody leads by what it writes there
		h.check(now, c)
	}
	return h.write(token, c, h.life), true
}

// write stores a change that was decided in the given life of the server, and notifies the watchers.
func (h *host) write(token string, c register.Change, life int) register.Entry {
	h.record, h.token = c.Record, token
	if c.Stamped {
		h.since, h.author = h.now(), life
	}
	if c.Leads {
		h.led = h.stored
	}
	h.past = append(h.past, &pastStored{time.Now(), h.stored})
	now := h.entry()
	for _, w := range h.watchers {
		if w.cutOff.Load() == h.isAlone && (c.Concerns(w.id) || h.clockless && c.Dates(w.id)) {
			w.tell(now)
		}
	}
	if h.notifyOthers != nil {
		h.notifyOthers(now, c)
	}
	return now
}

// isHeld reports whether a lease stands.
func (h *host) isHeld() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.record.Claim != "" && h.now().Before(h.since.Add(h.record.Lease))
}

// rests is for how long nobody is elected since work has ended at once.
func (h *host) rests() (left time.Duration) {
	h.change(func() {
		if p := h.record.Pause; p != nil && h.record.Brief > 0 {
			left = p.Until.Sub(h.now())
		}
	})
	return min(left, time.Hour)
}

// execute executes a request, now or when the server thaws, unless that is down.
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

// change has something happen to the server.
func (h *host) change(how func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	how()
}

// begin starts the next life of the server, with that data. Those who watch connect again.
func (h *host) begin(data stored) {
	h.change(func() {
		h.life++
		h.marked = h.now() // by a candidate of any election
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

// thaw lets the server go on with what has arrived meanwhile.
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

// pastStored is what the server has stored since that time.
type pastStored struct {
	at time.Time
	stored
}
