package register_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// stalling executes the next write only after a delay, as a frozen server does.
type stalling struct {
	*fakedb.Inspector
	delay time.Duration
}

func (s *stalling) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	time.Sleep(s.delay)
	s.delay = 0
	return s.Inspector.Swap(ctx, key, change)
}

// expectLength checks how long the history says that the oldest term lasted.
func expectLength(t *testing.T, db register.Register, want time.Duration) {
	t.Helper()
	found, err := register.New(db).Inspect(t.Context(), "", 10)
	must.Succeed(t, err)
	term := found.Terms[len(found.Terms)-1]
	if got := term.Ended.Sub(term.Began).Round(10 * time.Millisecond); got != want {
		t.Errorf("the term lasted %v, want %v", got, want)
	}
}

func TestF06StallDoesNotCountAsPartOfATerm(t *testing.T) {
	release := func(a *process, end contract.End) {
		must.Succeed(a, a.store.Release(a.Context(), a.held, end))
	}
	for name, test := range map[string]struct {
		stalled func(a, b *process) // its first write is delayed
		want    time.Duration
	}{
		"a release": {
			stalled: func(a, _ *process) { release(a, contract.End{Reason: contract.ReasonStopped}) },
			want:    ttl,
		},
		"a release after slow work": {
			stalled: func(a, _ *process) { release(a, contract.End{Reason: contract.ReasonStopped, Drained: time.Second}) },
			want:    ttl,
		},
		"the release of an interrupted job": {
			stalled: func(a, _ *process) {
				release(a, contract.End{Undone: &contract.Outcome{Undone: true}, Drained: time.Second})
			},
			want: ttl,
		},
		"the record of a finished job that drained beyond its lease": {
			stalled: func(a, _ *process) { release(a, contract.End{Done: &contract.Outcome{}, Drained: 2 * ttl}) },
			want:    3 * ttl,
		},
		"a renewal, then a release": {
			stalled: func(a, _ *process) {
				a.renew()
				release(a, contract.End{Reason: contract.ReasonExpired})
			},
			want: time.Second + ttl,
		},
		"a renewal, then no leader": {
			stalled: func(a, _ *process) {
				a.renew()
				time.Sleep(ttl)
			},
			want: time.Second + ttl,
		},
		"a renewal, then a takeover": {
			stalled: func(a, b *process) {
				a.renew()
				time.Sleep(ttl)
				b.acquire()
			},
			want: time.Second + ttl,
		},
		"a takeover": {
			stalled: func(_, b *process) {
				time.Sleep(ttl)
				b.acquire()
			},
			want: ttl,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := &stalling{Inspector: fakedb.NewInspector()}
				a, b := join(t, db, "A"), join(t, db, "B")
				a.expect("at first", contract.Granted)
				time.Sleep(time.Second)
				db.delay = time.Hour

				test.stalled(a, b)

				expectLength(t, db, test.want)
			})
		})
	}
}

// The restored record has an old stamp. A follower that finds it starts a quarantine, after which the
// record no longer shows the loss in its Memory.
func TestLostRenewalsDoNotShortenATerm(t *testing.T) {
	for name, afterLoss := range map[string]func(follower *process){
		"the leader finds the loss": func(*process) {},
		"a follower finds the loss": func(follower *process) { follower.acquire() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := fakedb.NewInspector()
				a, b := join(t, db, "A"), join(t, db, "B")
				a.expect("at first", contract.Granted)
				backup := db.Backup()
				for range 6 {
					time.Sleep(ttl / 2)
					a.renew()
				}
				db.FailOver(backup)
				afterLoss(b)
				time.Sleep(ttl / 2)

				a.release()

				expectLength(t, db, 3*ttl+ttl/2)
			})
		})
	}
}

// The term continued on another server, whose renewals the stored limit knows nothing about.
func TestMaxLengthDoesNotHideAnOverlap(t *testing.T) {
	began := time.Unix(1e9, 0)
	term := began.UnixMicro()
	begin := register.Event{Kind: "begin", Term: term, At: began}
	end := register.Event{Kind: "end", Term: term, At: began.Add(ttl), Reason: contract.ReasonExpired, MaxLength: ttl}
	report := register.Event{Kind: contract.ReasonDeposed, Term: term, At: began.Add(time.Hour), Detail: hooks.TwoLeaders}

	expectLength(t, withHistory("", []register.Event{report, end, begin}), time.Hour)
	expectLength(t, withHistory("", []register.Event{end, report, begin}), time.Hour)
}

func TestF06LateGrantDoesNotHideTheNextStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &stalling{Inspector: fakedb.NewInspector(), delay: time.Hour}
		a := join(t, db, "A")
		a.expect("after the first stall", contract.Granted)
		time.Sleep(time.Second)
		a.renew()
		db.delay = time.Hour

		a.release()

		expectLength(t, db, time.Second+ttl)
	})
}

func TestLateGrantDoesNotEndBeforeItsStartOrItsDrain(t *testing.T) {
	for _, drained := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			db := &stalling{Inspector: fakedb.NewInspector(), delay: time.Hour}
			a := join(t, db, "A")
			a.expect("after the stall", contract.Granted)
			time.Sleep(2 * time.Second)

			must.Succeed(t, a.store.Release(t.Context(), a.held, contract.End{Drained: drained}))

			expectLength(t, db, drained)
		})
	}
}

// Term numbers stay ahead of the server's clock after that clock has been set back.
func TestMaxLengthIsUnknownIfTheTermIsAheadOfTheClock(t *testing.T) {
	db := fakedb.NewInspector()
	db.Alter(func(_ string, e *register.Entry) { e.SeenTerm = time.Now().Add(24 * time.Hour).UnixMicro() })
	a := join(t, db, "A")
	a.expect("at first", contract.Granted)

	a.release()

	if got := db.History[""][0]; got.Kind != "end" || got.MaxLength != 0 {
		t.Errorf("got the event %+v, want an end without a MaxLength", got)
	}
}

// slowWriter loads records as if the clock of their last renewal were behind.
type slowWriter struct {
	*fakedb.Inspector
	behind time.Duration
}

func (s slowWriter) Load(ctx context.Context, key string, by register.Requester) (register.Entry, error) {
	entry, err := s.Inspector.Load(ctx, key, by)
	entry.Stamp -= s.behind.Microseconds()
	return entry, err
}

// The server has no clock, so the leader's clock dates the start of the term, and the successor's
// clock dates its end. The time between the two terms must not include the difference.
func TestLeadersSlowClockDoesNotBecomeAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := fakedb.NewInspector()
		db.Clockless = true
		a, b := join(t, db, "A"), join(t, slowWriter{db, 5 * time.Minute}, "B")
		a.expect("at first", contract.Granted)
		b.expect("while A leads", contract.Held)
		time.Sleep(time.Second)
		a.renew()
		b.expect("after the renewal", contract.Held)
		time.Sleep(ttl)
		b.expect("after the expiry", contract.Granted)

		_, events, err := db.MembersAndHistory(t.Context(), "", 2)
		must.Succeed(t, err)
		if got, want := events[1].MaxLength, time.Second+ttl; got != want {
			t.Errorf("got the events %+v, want an end with a MaxLength of %v", events, want)
		}
	})
}
