package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/instance"
	"example.com/leaderelection/internal/machine"
)

// attendance has this instance take part for one application after the other, and only while
// that holds a request open: GET /lead. For one that is dead, nobody must lead: that would keep
// out those who could work.
//
// This is no default. Who only asks /leader holds nothing open, and would never lead. So each
// mistake shows at once: /lead without --attended is refused, and /leader with it never says yes.
type attendance struct {
	instance *instance.Instance
	lease    *instance.Lease
	log      *slog.Logger
	attended bool
	grace    time.Duration
	watchdog instance.Watchdog
	next     chan *application           // whose turn it is
	current  atomic.Pointer[application] // whose turn it was last; nil when that is over
}

var errNoApplication = errors.New("no application holds /lead open")

func newAttendance(attended bool, grace time.Duration) *attendance {
	return &attendance{attended: attended, grace: grace, next: make(chan *application)}
}

func (a *attendance) serveLead(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method != http.MethodGet: // HEAD
		return
	case !a.attended:
		http.Error(w, "this leader takes part whether its application lives or not: start it by leader serve --attended", http.StatusConflict)
		return
	case !isLocal(r):
		http.Error(w, "ask from the same machine or pod, by 127.0.0.1: the answer has times of this machine's clocks", http.StatusForbidden)
		return
	case isForwarded(r.Header):
		http.Error(w, "this is for the application itself, and a proxy has passed it on: ask 127.0.0.1 without a proxy", http.StatusForbidden)
		return
	case isBrowser(r.Header):
		http.Error(w, "this is for the application, which no browser is: /leader tells who leads", http.StatusForbidden)
		return
	}
	held, leave := context.WithCancel(r.Context())
	defer leave()
	app := &application{who: r.RemoteAddr, held: held, over: make(chan struct{}), line: make(chan string, 1)}
	if pid := r.FormValue("pid"); pid != "" {
		watching, done := context.WithCancel(context.Background()) // also after it has hung up
		defer done()
		if dead := machine.WatchPID(watching, pid); holds(pid, r) { // in this order: a number may change hands
			app.dead = dead
		}
		if app.dead != nil {
			app.who += " pid " + pid
		} else {
			a.log.Info("cannot see that this process holds the request itself; if it dies, --grace counts", "pid", pid)
		}
	}
	again := time.NewTicker(time.Second) // a curl notices only by writing that nobody reads it any more
	defer again.Stop()
	w.Header().Set("Transfer-Encoding", "identity") // not in chunks: PHP waits for 8 KB of those
	flush := http.NewResponseController(w)
	// An application that is frozen reads nothing. To hang up on it would count as the end of its work.
	_ = flush.SetWriteDeadline(time.Time{})
	var before *application
	for next, line := a.next, "follow"; ; {
		_, _ = fmt.Fprintln(w, line)
		_ = flush.Flush() // an error ends the request's context, too
		select {
		case next <- app:
			next = nil
		case line = <-app.line:
		case <-again.C:
			if next != nil {
				before = a.queue(app, before)
			}
		case <-app.dead: // though another process may still hold the request
			leave()
		case <-app.over:
			return
		case <-held.Done():
			if next == nil {
				<-app.over
			}
			return
		}
	}
}

// queue says who is before an application that waits, if that has changed. It may be a forgotten
// curl, for which this instance leads while nobody works. So an application whose process is seen
// goes before one whose isn't.
func (a *attendance) queue(app, before *application) *application {
	current := a.current.Load()
	if current == nil || current == before || current.held.Err() != nil {
		return before
	}
	a.log.Info("another request holds /lead open; this one waits", "holder", current.who, "waiting", app.who)
	if app.dead != nil && current.dead == nil {
		current.giveWay()
	}
	return current
}

// lead takes part until ctx ends. It returns an error for what retrying can't mend.
func (a *attendance) lead(ctx context.Context, retry time.Duration) error {
	for why := errNoApplication; ctx.Err() == nil; {
		a.instance.StandAside(why)
		a.log.Info("waiting for an application to hold /lead open")
		select {
		case app := <-a.next:
			cause, err := a.leadFor(ctx, app)
			if err != nil {
				return err
			}
			why = errNoApplication
			if errors.Is(cause, leaderelection.ErrStuck) { // one that hangs doesn't ask again
				why = errSilent
			} else if errors.Is(cause, leaderelection.ErrResigned) {
				wait(ctx, retry) // or it would win again, and nobody could have it step down
			}
		case <-ctx.Done():
		}
	}
	return nil
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// leadFor takes part for an application until that has hung up, or its term has ended. cause is
// why that ended: for the next term it asks again, so that it can't miss a stop.
func (a *attendance) leadFor(ctx context.Context, app *application) (cause, err error) {
	defer close(app.over)
	present, leaveBy := context.WithCancelCause(ctx)
	leave := func() { leaveBy(errNoApplication) }
	defer leave()
	defer context.AfterFunc(app.held, leave)()
	app.giveWay = leave
	a.current.Store(app)
	defer a.current.Store(nil)
	err = leadWhileItAnswers(present, a.instance, a.watchdog, func(term context.Context) error {
		defer leave()
		number, _ := leaderelection.TermFromContext(term)
		told := a.tellWhile(term, number, app)
		cause = context.Cause(term)
		if errors.Is(cause, leaderelection.ErrLeaseExpired) || errors.Is(cause, leaderelection.ErrDeposed) {
			return nil // there is no lease to keep, and the answer ends
		}
		a.awaitStop(app, number, told)
		return nil
	})
	return cause, err
}

// tellWhile tells an application that it leads, while it does. It returns until when that was
// told last.
func (a *attendance) tellWhile(term context.Context, number int64, app *application) (told time.Time) {
	for {
		end, known := a.lease.Until(number)
		if term.Err() != nil { // asked later: the lease is renewed also while the application stops
			return told
		}
		if known {
			told = end
			app.tellLead(number, end)
		}
		select {
		case <-a.lease.Changed():
		case <-term.Done():
		}
	}
}

// awaitStop returns when the lease may be released.
//
//   - The application is proved dead, or hangs up now that it is told to stop.
//   - It has hung up without a word, and --grace is over. It may live, and be in the middle of a step.
//   - It doesn't answer, and --grace is over. So is the time that it was told, and a short step after that: it may
//     be frozen, and believe on waking up what it was told.
func (a *attendance) awaitStop(app *application, number int64, told time.Time) {
	if told.IsZero() {
		return // it has never heard that it leads
	}
	stopped, kept := app.held.Done(), max(a.grace, time.Until(told.Add(a.lease.Reserve())))
	if app.held.Err() != nil {
		stopped, kept = nil, a.grace
		a.log.Info("the application has hung up before it was told to stop; keeping the lease in case it lives", "term", number, "remaining", kept)
	}
	over := time.After(kept)
	for {
		app.tell("stop %d", number) // again and again: a curl notices only by writing that nobody reads it any more
		select {
		case <-app.dead:
			a.log.Info("the application is dead", "term", number)
			return
		case <-stopped:
			a.log.Info("the application has stopped", "term", number)
			return
		case <-over:
			a.log.Info("the application has not said that it has stopped, and its time is over", "term", number)
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}
