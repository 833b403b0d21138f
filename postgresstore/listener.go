package postgresstore

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"time"
)

// Channel is where PostgreSQL notifies those who watch. It is one for all schemas of a database, as in
// v0.1.0: who hears of an election in another schema looks at its own, and finds nothing new.
const Channel = "leader_elections"

// Listen opens a connection of its own to the database, under a name (application_name), executes
// LISTEN for Channel, and then calls heard with "". After that it calls heard with what each
// notification says. It returns when the connection breaks, and when ctx ends. Package pgxlisten
// has one.
type Listen func(ctx context.Context, name string, heard func(text string)) error

// listener listens for all who watch, on one connection. That exists only while somebody does.
type listener struct {
	db     *sql.DB
	listen Listen // nil if there is none
	name   string // of the connection

	mu      sync.Mutex
	watches map[string]map[*watch]bool // by subject
	stop    context.CancelFunc
	hears   bool
	deaf    error     // why it doesn't
	excused time.Time // until when it did, or the database didn't answer either; zero: never
	warning string    // once that is long ago, and until it hears
}

func (l *listener) add(w *watch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.watches) == 0 {
		l.watches = map[string]map[*watch]bool{}
		var ctx context.Context
		ctx, l.stop = context.WithCancel(context.Background())
		go l.keepListening(ctx)
	}
	if l.watches[w.subject] == nil {
		l.watches[w.subject] = map[*watch]bool{}
	}
	l.watches[w.subject][w] = true
	if l.hears {
		offer(w.missed)
	}
}

func (l *listener) remove(w *watch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if delete(l.watches[w.subject], w); len(l.watches[w.subject]) == 0 {
		delete(l.watches, w.subject)
	}
	if len(l.watches) == 0 {
		l.stop()
		l.hears, l.warning = false, ""
	}
}

const (
	arrivesWithin = 3 * time.Second  // how long a notification may take
	firstPause    = time.Second      // before it connects again
	longestPause  = 30 * time.Second // if it never hears: a login costs the server more than a heartbeat
	deafFor       = time.Minute      // before that is worth a warning, if it has heard or there was an outage
)

// keepListening mends the connection until ctx ends.
func (l *listener) keepListening(ctx context.Context) {
	for pause := firstPause; ctx.Err() == nil; pause = min(2*pause, longestPause) {
		if heard := l.is(ctx, l.listenOnce(ctx)); heard {
			pause = firstPause
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

var (
	errHungUp = errors.New("the connection that listens has ended")
	errDeaf   = errors.New("what PostgreSQL notifies doesn't arrive, as through pgbouncer in transaction mode; listen at the address of PostgreSQL itself")
)

// listenOnce sends itself a notification: only what arrives shows that it hears.
func (l *listener) listenOnce(ctx context.Context) error {
	this, end := context.WithCancelCause(ctx)
	defer end(nil)
	var late *time.Timer
	err := l.listen(this, l.name, func(text string) {
		switch {
		case text == "" && late == nil:
			late = time.AfterFunc(arrivesWithin, func() { end(errDeaf) })
			go func() {
				if _, err := l.db.ExecContext(this, notify, l.name); err != nil {
					end(err)
				}
			}()
		case text == l.name && late.Stop():
			l.is(ctx, nil)
		default:
			l.tell(text)
		}
	})
	if late != nil {
		late.Stop()
	}
	if cause := context.Cause(this); cause != nil {
		return cause
	}
	if err == nil { // some take a connection that breaks for no error
		return errHungUp
	}
	return err
}

// is notes that the connection hears, or why it doesn't, and returns whether it did before. If it hears, those
// who watch are told from now on, and may have missed something.
func (l *listener) is(ctx context.Context, deaf error) (heard bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil {
		return false // another connection may hear by now
	}
	heard, l.hears, l.deaf = l.hears, deaf == nil, deaf
	if heard {
		l.excused = time.Now()
	}
	if !l.hears {
		return heard
	}
	l.warning = ""
	for _, watches := range l.watches {
		for w := range watches {
			offer(w.missed)
		}
	}
	return heard
}

func (l *listener) tell(subject string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := range l.watches[subject] {
		offer(w.told)
	}
	if election, all := strings.CutSuffix(subject, everybody); all {
		for of, watches := range l.watches {
			for w := range watches {
				if strings.HasPrefix(of, election) {
					offer(w.told)
				}
			}
		}
	}
}

func offer(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default: // it waits already
	}
}

// wakes returns the name of the connection if it wakes those who watch a subject, else "". The
// warning says why it doesn't, unless that may pass by itself.
func (l *listener) wakes(subject string) (name, warning string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.watches[subject]) == 0:
		return "", ""
	case l.hears:
		return l.name, ""
	case l.warning == "" && l.deaf != nil && time.Since(l.excused) >= deafFor:
		l.warning = "no wake-ups, so that followers notice a release at their RetryInterval only: " + l.deaf.Error()
	}
	return "", l.warning
}

// excuse notes an outage. After it, the database answers candidates before the listener has tried again.
func (l *listener) excuse() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.excused = time.Now()
}

// IsDeaf is as register.DeafWatcher says.
func (l *listener) IsDeaf(string, string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.listen == nil || l.warning != ""
}
