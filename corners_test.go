package leaderelection_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

// A machine is suspended between its bid and the answer: granted, but for a time that is over (F02). It
// leads by a renewal, or not at all; nobody waits for the end of such a lease.
func TestALeaseThatHasLapsedBeforeItsAnswerIsRenewedOrWithdrawn(t *testing.T) {
	for name, renewal := range map[string]fault{"renewed": slow(0, 0), "given back": failing(io.ErrUnexpectedEOF)} {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			c.link.hints = silent
			c.link.next(acquire, func(_ context.Context, execute func()) error {
				execute()
				c.clocks.Jump(0, time.Hour)
				return nil
			})
			c.link.next(renew, renewal)
			c.start(t)
			bids, releases := c.link.sent(acquire), c.link.sent(release)
			if renewed := name == "renewed"; c.IsLeader() != renewed || len(bids) != 1 || len(releases) > 0 == renewed {
				t.Fatalf("it leads: %v; of the bids %+v it gave back %+v", c.IsLeader(), bids, releases)
			}
			pass(retry / 4)
			c.mustLead(t)
			if elected := c.events.of(leaderelection.Elected); len(elected) != 1 || elected[0].Term != c.Term() {
				t.Errorf("it was elected in %+v, and leads in term %d", elected, c.Term())
			}
		})
	}
}

// quitter is an observer that ends the goroutine it is called on, at the first event.
type quitter struct {
	eventLog
	quit sync.Once
}

func (q *quitter) Observe(event leaderelection.Event) {
	q.quit.Do(runtime.Goexit)
	q.eventLog.Observe(event)
}

func TestAnObserverThatExitsItsGoroutineIsToldOfWhatFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		observer := &quitter{}
		c := newCandidate(t, memstore.New(), "a", leaderelection.WithObserver(observer)).start(t).mustLead(t)
		c.mustStop(t)
		c.mustReturn(t, nil)
		if len(observer.of(leaderelection.Elected)) != 1 || len(observer.of(leaderelection.Released)) != 1 {
			t.Errorf("it was told of %v, want a term from election to release", observer.kinds())
		}
	})
}

// A store whose call is abandoned is told, and need not wait for its time limit.
func TestARenewalThatIsAbandonedTellsItsStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var err error
		c := newCandidate(t, memstore.New(), "a").start(t).mustLead(t)
		c.link.next(renew, func(ctx context.Context, _ func()) error {
			<-ctx.Done()
			err = ctx.Err()
			return err
		})
		c.passToRenewal()
		c.mustResign(t)
		synctest.Wait()
		must.Be(t, err, context.Canceled)
	})
}

func TestWorkAndLogsAreToldOfThePanicThatEndsTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		var cause error
		c := newCandidate(t, memstore.New(), "a", leaderelection.WithLogger(slog.New(slog.NewTextHandler(&lines, nil))))
		c.OnBecomeLeader(explode)
		c.lead(t, func(ctx context.Context) error {
			<-ctx.Done()
			cause = context.Cause(ctx)
			return nil
		})
		<-c.done
		if !errors.Is(cause, leaderelection.ErrResigned) || !errors.Is(cause, io.ErrUnexpectedEOF) || strings.Contains(cause.Error(), "\n") {
			t.Errorf("work was ended by %v, want a line that names the panic", cause)
		}
		if text := lines.String(); !strings.Contains(text, cause.Error()) {
			t.Errorf("the log says:\n%s", text)
		}
		mustSay(t, c.err, io.ErrUnexpectedEOF.Error())
		mustSay(t, c.err, "leaderelection_test.explode")
	})
}
