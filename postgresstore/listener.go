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
	warning string    // once that is long ago, and until it hears; or renamedWarning

	server    string                  // at which the connection listens; "" unless it hears
	reconnect context.CancelCauseFunc // closes that connection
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
		l.hears, l.warning, l.server = false, "", ""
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
		if heard := l.lost(ctx, l.listenOnce(ctx)); heard {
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

	errOtherServer = errors.New("the elections have moved to another server")
)

// renamedWarning is for a connection that others cannot find in pg_stat_activity. They send it no
// notification of a vacancy, and would take its candidates for absent unless those count as polling only.
const renamedWarning = "no wake-ups, so followers notice a release only at their RetryInterval: " +
	"a pooler has changed the application_name of the listening connection; listen at the address of PostgreSQL itself"

// listenOnce sends itself a notification: only what arrives shows that it hears.
func (l *listener) listenOnce(ctx context.Context) error {
	this, end := context.WithCancelCause(ctx)
	defer end(nil)
	var late *time.Timer
	err := l.listen(this, l.name, func(text string) {
		echoed, isEcho := strings.CutPrefix(text, l.name+" ")
		switch {
		case text == "" && late == nil:
			late = time.AfterFunc(arrivesWithin, func() { end(errDeaf) })
			go func() {
				if _, err := l.db.ExecContext(this, echo, l.name); err != nil {
					end(err)
				}
			}()
		case isEcho && late != nil && late.Stop():
			server, isVisible, _ := strings.Cut(echoed, " ")
			l.connected(ctx, server, isVisible == "true", end)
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

// connected records that notifications arrive. Watchers may have missed some until now.
func (l *listener) connected(ctx context.Context, server string, isVisible bool, reconnect context.CancelCauseFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil {
		return // another connection may have replaced this one
	}
	l.hears, l.deaf, l.warning = true, nil, ""
	l.server, l.reconnect = server, reconnect
	if !isVisible {
		l.warning = renamedWarning
	}
	for _, watches := range l.watches {
		for w := range watches {
			offer(w.missed)
		}
	}
}

// lost records why a connection has ended, and reports whether notifications had arrived on it.
func (l *listener) lost(ctx context.Context, cause error) (heard bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil {
		return false // another connection may have replaced this one
	}
	heard, l.hears, l.deaf, l.server = l.hears, false, cause, ""
	if heard {
		l.excused = time.Now()
	}
	return heard
}

// follow reconnects if the pool leads to another server than the one at which the connection listens.
// After a switchover the old server may stay up, so the connection would never break.
func (l *listener) follow(server string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.server != "" && l.server != server {
		l.reconnect(errOtherServer)
	}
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
		return l.name, l.warning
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
