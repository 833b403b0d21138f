package leaderelection_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/register"
)

var errRefused = &leaderelection.ConfigurationError{Problem: "no permission", Remedy: "grant it"}

// after is work that returns err so long after it has begun, or after it was told to end.
func after(d time.Duration, told bool, err error) func(context.Context) error {
	return func(ctx context.Context) error {
		if told {
			<-ctx.Done()
		}
		time.Sleep(d)
		return err
	}
}

// stories are those of TestStories.
var stories = map[string]func(s *stage){
	"handover": func(s *stage) { // a bids once when b leads: what it has heard before is no reason for more
		a := s.join("a").leads(after(time.Second/3, true, errBroken))
		b := s.join("b").starts()
		s.inspects()
		s.stepsDown("b")
		s.stepsDown("")
		a.cancel()
		pass(time.Second)
		b.cancel()
		pass(2 * ttl)
		s.inspects()
	},
	"alone": func(s *stage) {
		a := s.join("a").leads(after(retry, false, nil))
		a.link.breaks(failing(errRefused), read)
		pass(2 * retry)
		s.pauses(ttl / 2)
		pass(ttl - 2*retry)
		a.cancel()
	},
	"resigned-and-deposed": func(s *stage) {
		a := s.join("a", leaderelection.WithPreemption()).leads(after(0, true, silence{context.Canceled}))
		a.mustResign(s.T)
		pass(retry + time.Second)
		a.depose(s.T)
		pass(heartbeat)
		s.pauses(leaderelection.UntilResume)
		pass(retry)
	},
	"outage": func(s *stage) {
		a := s.join("a").starts()
		a.suffers(failing(errBroken), ttl, renew, acquire)
		a.suffers(failing(errRefused), retry, acquire)
		a.suffers(blackHole, heartbeat, acquire)
		a.suffers(late(heartbeat+time.Second), 3*heartbeat, renew, acquire)
		pass(heartbeat)
	},
	"lost-lease": func(s *stage) {
		a := s.join("a")
		a.link.hints = silent
		a.starts().suffers(answerLost, ttl+retry, renew)
		pass(heartbeat)
		s.inspects()
		a.clocks.Jump(0, time.Hour)
		pass(heartbeat)
		a.crash()
		pass(ttl)
		s.inspects()
	},
	"late-bids": func(s *stage) {
		a := s.join("a")
		a.link.next(acquire, func(_ context.Context, execute func()) error { execute(); return errBroken })
		a.link.next(acquire, slow(0, ttl*6/10), blackHole)
		a.link.next(renew, blackHole)
		a.link.hints = silent
		a.starts()
		pass(ttl * 2)
		a.link.next(renew, blackHole, late(time.Second))
		pass(ttl)
	},
	"error-of-an-earlier-bid": func(s *stage) {
		a := s.join("a")
		a.link.next(acquire, func(context.Context, func()) error { time.Sleep(heartbeat + time.Second/10); return errBroken }, slow(0, time.Second/5), blackHole)
		a.starts()
		pass(heartbeat)
	},
	"slow-bid": func(s *stage) {
		a := s.join("a")
		a.link.next(acquire, slow(0, ttl*6/10), blackHole)
		a.starts()
		pass(ttl)
	},
	"crowd": func(s *stage) {
		a, b := s.join("a"), s.join("b")
		a.link.crowd, b.link.crowd = 400, 400
		a.starts()
		b.starts()
		pass(heartbeat)
		b.suffers(blackHole, 2*heartbeat, acquire)
		pass(2 * heartbeat)
		a.mustResign(s.T)
		pass(retry)
	},
	"warnings": func(s *stage) {
		s.join("a").starts()
		s.join("b").starts()
		for _, warning := range []string{"the disk is nearly full", "", "the disk is nearly full"} {
			s.answers(func(e *register.Entry) { e.Warning = warning })
			pass(2 * retry)
		}
		s.answers(func(e *register.Entry) { e.Quarantine = time.Minute })
		s.stepsDown("")
	},
	"other-program": func(s *stage) {
		s.join("a").starts()
		go s.stepsDown("nobody")
		pass(retry)
		s.join("b").starts()
		s.cast[0].crash()
		go s.stepsDown("")
		pass(time.Second)
		s.answers(func(e *register.Entry) { e.Foreign = &register.Lock{Holder: "by hand", Left: -1} })
		pass(3 * retry)
		s.stepsDown("")
		s.inspects()
	},
	"new-store": func(s *stage) {
		s.answers(func(e *register.Entry) {
			if e.Stamp == 0 {
				e.Memory = 0
			}
		})
		s.join("a").starts()
		b := s.join("b", leaderelection.WithPriority(1)).starts()
		pass(ttl - 3*time.Second)
		b.suffers(blackHole, retry, acquire)
	},
	"preemption": func(s *stage) {
		s.join("a").leads(after(retry, true, nil))
		s.join("b").starts()
		c := s.join("c", leaderelection.WithPriority(1), leaderelection.WithPreemption()).starts()
		c.suffers(failing(errBroken), 3*retry, acquire)
		pass(6 * ttl)
	},
	"crash": func(s *stage) {
		a := s.join("a", leaderelection.WithCrashTakeover()).starts()
		b := s.join("b", leaderelection.WithCrashTakeover()).starts()
		b.suffers(failing(errBroken), time.Second, acquire)
		b.link.breaks(failing(errBroken), acquire)
		a.mustResign(s.T)
		pass(retry + time.Second)
		b.link.breaks(b.latency, acquire)
		pass(retry)
		s.kill(a.candidate)
		pass(retry)
	},
	"crash-before": func(s *stage) {
		a, b := s.join("a", leaderelection.WithCrashTakeover()).starts(), s.join("b", leaderelection.WithCrashTakeover())
		s.kill(a.candidate)
		s.answers(func(e *register.Entry) { e.Pause = &contract.Pause{By: "alice"} })
		b.link.next(acquire, b.latency, failing(errBroken))
		b.starts()
	},
	"withdrawals": func(s *stage) {
		a := s.join("a")
		a.link.breaks(failing(errBroken), acquire, release)
		a.starts()
		pass(2 * ttl)
		a.link.breaks(a.latency, acquire)
		a.link.breaks(slow(time.Second/2, 0), release)
		pass(ttl)
		a.cancel()
		pass(retry)
	},
	"release-fails": func(s *stage) {
		a := s.join("a").starts()
		a.link.breaks(failing(errBroken), release)
		a.mustResign(s.T)
		pass(retry)
	},
	"stopped-as-work-ends": func(s *stage) {
		s.join("a").starts().mustResign(s.T)
		b := s.join("b")
		b.OnLoseLeadership(func() { b.cancel() })
		b.leads(after(time.Second/2, false, nil))
		pass(retry)
	},
	"deposed-with-slow-work": func(s *stage) {
		a := s.join("a", leaderelection.WithDrainTimeout(heartbeat)).leads(after(ttl, true, nil))
		a.depose(s.T)
		pass(time.Second)
		a.cancel()
		a.starts()
		s.say(time.Now(), "a", "stops:", a.Stop())
		pass(ttl)
		s.say(time.Now(), "a", "stops:", a.Stop())
	},
	"jobs": func(s *stage) {
		errs := []error{fmt.Errorf("no disk: %w", leaderelection.ErrResigned), leaderelection.ErrResigned, hooks.DoneError{Result: errors.New("exit status 1")}}
		s.join("a").runs(func(context.Context) error { err := errs[0]; errs = errs[1:]; return err })
		pass(ttl)
		b := s.join("b")
		b.link.next(acquire, failing(errBroken))
		b.runs(untilCancelled)
	},
	"job-done-before-its-end": func(s *stage) {
		a := s.join("a").runs(after(0, true, hooks.DoneError{}))
		a.depose(s.T)
		pass(heartbeat + time.Second)
		a.cancel()
	},
	"job-refused": func(s *stage) {
		a := s.join("a")
		a.link.breaks(failing(errRefused), acquire)
		a.runs(untilCancelled)
	},
	"slow-work": func(s *stage) {
		a := s.join("a", leaderelection.WithDrainTimeout(heartbeat)).leads(after(ttl, true, errBroken))
		a.cancel()
		<-a.done
		a.leads(after(0, false, leaderelection.ErrResigned))
		<-a.done
		s.say(time.Now(), "a", "stops:", a.Stop())
	},
	"stopped-at-an-answer": func(s *stage) {
		stops := func(a actor, f fault) fault {
			return func(ctx context.Context, execute func()) error {
				defer a.stops.Store(&a.cancel)
				return f(ctx, execute)
			}
		}
		a, b, c, d := s.join("granted"), s.join("failed"), s.join("renewed"), s.join("refused")
		a.link.next(acquire, stops(a, a.latency))
		b.link.next(acquire, stops(b, func(context.Context, func()) error { time.Sleep(time.Millisecond); return errBroken }))
		c.link.next(acquire, slow(0, ttl*6/10), blackHole)
		c.link.next(renew, stops(c, c.latency))
		d.link.next(acquire, stops(d, d.latency))
		for _, each := range []actor{a, b, c, d} {
			each.starts()
		}
		pass(ttl / 2)
	},
	"stopped-before-an-answer": func(s *stage) {
		dawdle := func() { time.Sleep(time.Second / 9) }
		a := s.join("a", leaderelection.WithObserver(leaderelection.ObserverFunc(func(leaderelection.Event) { dawdle() }))).starts()
		b, c := s.join("b"), s.join("c").starts()
		s.join("d", leaderelection.WithLogger(slog.New(deaf{slog.DiscardHandler, b.link.unblock}))).starts().cancel()
		b.link.next(acquire, slow(0, time.Second*3/2))
		b.starts().cancel()
		c.link.next(read, slow(0, time.Second/3))
		go func() { _, _ = c.GetLeaderID() }()
		pass(time.Millisecond)
		c.cancel()
		pass(time.Second)
		a.cancel()
	},
	"started-again-while-a-call-hangs": func(s *stage) {
		a := s.join("a")
		a.link.next(acquire, a.link.hung)
		a.starts().cancel()
		a.starts()
	},
	"forget-while-asked": func(s *stage) {
		s.pauses(time.Second)
		s.present = []contract.Presence{{ID: "a", Until: time.Now().Add(retry)}, {ID: "b", Until: time.Now().Add(ttl)}}
		s.forgets()
		s.answers(func(e *register.Entry) { e.Quarantine, e.Age = time.Hour, 0 })
		s.join("b").starts()
		s.forgets()
	},
	"forget": func(s *stage) {
		a := s.join("a").starts()
		s.forgets()
		b := s.join("b").starts()
		a.crash()
		b.link.breaks(failing(errBroken), everything...)
		go s.stepsDown("")
		pass(ttl * 2 / 3)
		b.cancel()
		a.cancel()
		s.forgets()
		pass(ttl)
	},
	"step-down-alone": func(s *stage) { // it leads again, in a later term: an order counts once
		a := s.join("a").starts()
		done := stepDown(s.T, a.link.store, "")
		s.say(time.Now(), "alice", "is told of", done.To.InstanceID, "in term", done.To.Term)
		pass(time.Minute)
	},
	"work-has-lasted": func(s *stage) { // so its successor need not wait
		s.join("a").leads(after(time.Minute, false, nil))
		s.join("b").leads(untilCancelled)
		pass(time.Minute - 2*time.Second)
	},
	"unanswered-bids": func(s *stage) { // the next gets more time: open together, they compete for the same record
		a := s.join("a")
		a.link.breaks(blackHole, acquire)
		a.starts()
		pass(heartbeat + 2*ttl)
	},
	"slow-connection": func(s *stage) { // once it stands, it is for the renewal: the withdrawals wait for that
		a := s.join("a")
		a.link.breaks(connecting(25*time.Second), acquire)
		a.link.next(renew, slow(time.Second, 0))
		a.starts()
		pass(26 * time.Second)
	},
	"deposed-while-work-ends": func(s *stage) { // it releases nothing
		a := s.join("a").leads(after(2*ttl, true, nil))
		go func() { _ = a.Resign(s.Context()) }()
		pass(time.Second / 10)
		a.depose(s.T)
		pass(2 * ttl)
		must.Be(s, a.events.last(leaderelection.ReleaseFailed).Err, leaderelection.ErrDeposed)
	},
	"resigned-impatiently": func(s *stage) { // the term ends all the same
		a := s.join("a").leads(stubborn(s.T, ttl))
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		must.Be(s, a.Resign(ctx), context.DeadlineExceeded)
		a.mustNotLead(s.T)
		pass(ttl)
	},
	"resigned-with-slow-work": func(s *stage) { // after the drain timeout, it is still a candidate
		a := s.join("a").leads(stubborn(s.T, time.Minute+time.Second))
		must.Be(s, a.Resign(s.Context()), leaderelection.ErrDrainTimeout)
		pass(2 * time.Minute)
	},
}

// silence hides the text of an error.
type silence struct{ error }

func (silence) Error() string   { return "it has ended" }
func (s silence) Unwrap() error { return s.error }
