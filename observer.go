package leaderelection

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"example.com/leaderelection/contract"
)

// Observer receives an election's events, for example to export metrics or to check them in tests.
//
// An election delivers its events in order, one at a time, on a separate goroutine. A slow observer
// therefore delays only its own events, and the oldest are dropped once a few hundred are queued.
// An observer that is shared by several elections is called by them concurrently. A panic in an
// observer is not recovered.
type Observer interface {
	Observe(event Event)
}

// ObserverFunc adapts a function to the [Observer] interface.
type ObserverFunc func(Event)

// Observe calls f.
func (f ObserverFunc) Observe(event Event) { f(event) }

// Event describes something that happened in an election. Its [EventKind] determines which fields
// are set.
type Event struct {
	Kind       EventKind
	Time       time.Time      // on this machine's clock
	Election   *Election      // the event's source; query it for the current state
	Key        string         // the election's name
	InstanceID string         // the observed instance, not necessarily the leader
	Term       int64          // the term concerned, or 0
	Leader     string         // Following, Refused: the leader's ID, or "" if there is none
	Sent       time.Time      // when the request was sent; a lease counts from this time
	Elapsed    time.Duration  // duration of the store call, or of the wait so far
	State      contract.State // Refused, Following, Renewed: the store's response
	Err        error          // the error, or why the term ended
	Per        time.Duration  // Once: how long a run counts; 0 for Start and Lead
	Run        *Run           // JobDone: the completed run; JobUndone: the unfinished run
	Dropped    int            // earlier events dropped because the observer was too slow

	Candidate contract.Candidate // the observed instance's settings, such as its LockTTL
}

// EventKind identifies the type of an [Event].
type EventKind int

// The kinds of [Event]. Every event has Time, Election, Key, InstanceID, Candidate and Per.
const (
	// CampaignStarted means that this instance has started to campaign for the lease.
	CampaignStarted EventKind = iota
	// Refused means that the store refused a bid. It sets Term, Leader, Sent and State.
	Refused
	// Following is like Refused, but is sent only when the leader, the term or the reason for the
	// refusal changes.
	Following
	// AttemptFailed means that a bid failed with an unknown outcome. It sets Sent, Elapsed and Err.
	AttemptFailed
	// Elected means that this instance has become the leader. It sets Term, Sent and Elapsed.
	Elected
	// Renewed means that the store confirmed a renewal. It sets Term, Sent, Elapsed and State.
	Renewed
	// RenewalFailed means that a renewal failed with an unknown outcome. The term continues until
	// its deadline. It sets Term, Sent, Elapsed and Err.
	RenewalFailed
	// TermEnded means that IsLeader has become false. It sets Term, and Err to the cause.
	TermEnded
	// Draining means that callbacks or work have not returned yet. It sets Term, and Elapsed to the
	// time since the term ended.
	Draining
	// Drained means that callbacks and work have returned. It sets the same fields as Draining.
	Drained
	// Released means that the lease was released. It sets Term and Elapsed.
	Released
	// ReleaseFailed means that the lease was not released and is left to expire. It sets Term and
	// Err.
	ReleaseFailed
	// JobDone means that the job of Once is complete, on this or another instance. It sets Term and
	// Run.
	JobDone
	// AnnounceFailed means that the LeaderInfo could not be published for other programs. It sets
	// Term and Err.
	AnnounceFailed
	// Warned means that the store works but has reported a warning. It sets Err.
	Warned
	// GaveUp means that Start, Lead or Once is returning an error, so this instance is no longer a
	// candidate. It sets Err.
	GaveUp
	// JobUndone means that a run of the job of Once could not start on this instance, or was
	// interrupted. It sets Term and Run.
	JobUndone
	// Left means that Start or Lead is returning nil, so this instance is no longer a candidate. It
	// sets Err to the cause.
	Left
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

// maxQueued is how many log records or events can be queued for a slow handler or observer.
const maxQueued = 256

// queue delivers log records or events to user code in order, on a goroutine that runs only while
// the queue is not empty. The election never waits for it, because a blocked log handler must not
// delay a heartbeat (guarantee P5). Logs and events use separate queues, so that they do not block
// each other.
type queue struct {
	mu      sync.Mutex
	items   []func(dropped int)
	dropped int           // items dropped since the last delivery
	busy    chan struct{} // closed when the queue has drained; nil while it is empty
}

// observe fills in the common fields of event, and queues it for the observer.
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

// log queues a log record. The record has the current time, however late the handler receives it.
func (e *Election) log(level slog.Level, message string, attrs ...slog.Attr) {
	now := time.Now()
	e.logs.post(func(int) {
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

// post queues an item. If the queue is full, it drops the oldest item.
func (q *queue) post(item func(dropped int)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == maxQueued {
		q.items = q.items[1:]
		q.dropped++
	}
	q.items = append(q.items, item)
	if q.busy == nil {
		q.busy = make(chan struct{})
		go q.deliver()
	}
}

func (q *queue) deliver() {
	idle := false
	defer func() {
		if !idle {
			go q.deliver() // an item called runtime.Goexit; deliver the rest on a new goroutine
		}
	}()
	for {
		q.mu.Lock()
		if len(q.items) == 0 {
			close(q.busy)
			q.busy, q.items = nil, nil
			q.mu.Unlock()
			idle = true
			return
		}
		next, dropped := q.items[0], q.dropped
		q.items, q.dropped = q.items[1:], 0
		q.mu.Unlock()
		next(dropped)
	}
}

// flush waits until the queue has drained or ctx is canceled.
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
