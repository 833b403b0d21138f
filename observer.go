package leaderelection

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"example.com/leaderelection/contract"
)

// Observer is told what happens in an election: for metrics, for tests. It is
// called from one goroutine at a time, in order, apart from the election: a slow
// one delays nothing but its own news, and loses the oldest when more than a few
// hundred events wait for it. One that is given to several elections is called by
// each on its own. A panic in it is not caught.
type Observer interface {
	Observe(event Event)
}

// ObserverFunc is an Observer made of a function.
type ObserverFunc func(Event)

// Observe calls f.
func (f ObserverFunc) Observe(event Event) { f(event) }

// Event is one thing that happened.
type Event struct {
	Kind       EventKind
	Time       time.Time      // of this machine
	Election   *Election      // whose event it is: IsLeader and Term tell how it stands now
	Key        string         // the election's name
	InstanceID string         // the observed candidate, not necessarily the leader
	Term       int64          // the term concerned, 0 if none
	Leader     string         // Following, Refused: who leads, "" if nobody may yet
	Sent       time.Time      // when the request was sent that was answered, or was not; a lease counts from then
	Elapsed    time.Duration  // how long the store call took, or the wait has lasted
	State      contract.State // Refused, Following, Renewed: what the store answered
	Err        error          // what went wrong, or why the term ended
	Per        time.Duration  // of Once: for so long a run counts; 0 for Start and Lead
	Run        *Run           // JobDone: who did it; JobUndone: who could not
	Dropped    int            // how many earlier events were lost since this observer was too slow

	Candidate contract.Candidate // the observed one's settings, such as its LockTTL
}

// EventKind says what happened.
type EventKind int

// The kinds of event, with the fields that each sets beside Time, Election, Key, InstanceID, Candidate and Per.
const (
	CampaignStarted EventKind = iota // this instance seeks the lease
	Refused                          // an attempt was refused: Term, Leader, Sent, State
	Following                        // somebody else leads, or nobody may: as Refused, but once per change
	AttemptFailed                    // an attempt's outcome is unknown: Sent, Elapsed, Err
	Elected                          // this instance leads: Term, Sent, Elapsed
	Renewed                          // the store confirmed a renewal: Term, Sent, Elapsed, State
	RenewalFailed                    // a renewal's outcome is unknown; the term goes on until its deadline: Term, Sent, Elapsed, Err
	TermEnded                        // IsLeader is false from now on: Term, Err (the cause)
	Draining                         // callbacks or work have not returned yet: Term, Elapsed since the term ended
	Drained                          // they have: Term, Elapsed since the term ended
	Released                         // the lease was released: Term, Elapsed
	ReleaseFailed                    // it was not, and is left to expire: Term, Err
	JobDone                          // the job of Once is done, here or elsewhere: Term, Run
	AnnounceFailed                   // LeaderInfo could not be published for outside readers: Term, Err
	Warned                           // the store works, but warns: Err
	GaveUp                           // Start, Lead or Once ends with an error, and this instance is no candidate any more: Err
	JobUndone                        // a run of the job of Once could not begin here, or was ended: Term, Run
	Left                             // Start or Lead ends without an error, and this instance is no candidate any more: Err (the cause)
)

var eventNames = [...]string{
	"campaign started", "refused", "following", "attempt failed", "elected", "renewed", "renewal failed",
	"term ended", "draining", "drained", "released", "release failed", "job done", "announce failed", "warned", "gave up", "job undone", "left",
}

// String returns the kind's name in lower case.
func (k EventKind) String() string {
	if k < 0 || int(k) >= len(eventNames) {
		return "unknown"
	}
	return eventNames[k]
}

// noticeLimit is how many notices may wait for a slow log handler or observer.
const noticeLimit = 256

// queue hands log records or events to user code, in order, on a goroutine that exists
// only while there are some. The election never waits for it: a log handler that blocks must
// not delay a heartbeat (P5), and nor do the log handler and the observer wait for each other.
type queue struct {
	mu      sync.Mutex
	waiting []func(dropped int)
	dropped int           // since the last one that was delivered
	busy    chan struct{} // closed when all have been delivered; nil while there are none
}

// observe tells the observer. What the event leaves open is filled in.
func (e *Election) observe(event Event) {
	if e.observer == nil {
		return
	}
	event.Time, event.Election, event.Key, event.InstanceID = time.Now(), e, e.candidate.Key, e.candidate.ID
	event.Candidate = e.candidate
	e.events.post(func(dropped int) {
		event.Dropped = dropped
		e.observer.Observe(event)
	})
}

// log writes a record with the time of now, however late it gets to the handler.
func (e *Election) log(level slog.Level, message string, attrs ...slog.Attr) {
	now := time.Now()
	e.records.post(func(int) {
		record := slog.NewRecord(now, level, message, 0)
		record.AddAttrs(slog.String("election", e.candidate.Key), slog.String("instance", e.candidate.ID))
		record.AddAttrs(attrs...)
		logger := e.logger
		if logger == nil {
			logger = slog.Default()
		}
		handler := logger.Handler()
		if ctx := context.Background(); handler.Enabled(ctx, level) {
			_ = handler.Handle(ctx, record)
		}
	})
}

// post queues a notice, in place of the oldest one if too many wait.
func (q *queue) post(notice func(dropped int)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == noticeLimit {
		q.waiting = q.waiting[1:]
		q.dropped++
	}
	q.waiting = append(q.waiting, notice)
	if q.busy == nil {
		q.busy = make(chan struct{})
		go q.deliver()
	}
}

func (q *queue) deliver() {
	idle := false
	defer func() {
		if !idle {
			go q.deliver() // a notice ended the goroutine with runtime.Goexit; the others are still to be told
		}
	}()
	for {
		q.mu.Lock()
		if len(q.waiting) == 0 {
			close(q.busy)
			q.busy, q.waiting = nil, nil
			q.mu.Unlock()
			idle = true
			return
		}
		next, dropped := q.waiting[0], q.dropped
		q.waiting, q.dropped = q.waiting[1:], 0
		q.mu.Unlock()
		next(dropped)
	}
}

// flush waits until what is queued has been delivered, or ctx ends.
func (q *queue) flush(ctx context.Context) {
	q.mu.Lock()
	busy := q.busy
	q.mu.Unlock()
	if busy == nil {
		return
	}
	select {
	case <-busy:
	case <-ctx.Done():
	}
}
