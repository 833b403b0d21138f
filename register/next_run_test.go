package register_test

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

const year = 365 * 24 * time.Hour

// startingBid returns B's first bid for a job with the given interval, at the time now.
func startingBid(t *testing.T, interval time.Duration, now time.Time) contract.Bid {
	t.Helper()
	bid := bidOf("B")
	var err error
	bid.Job, err = calendar.JobContaining(calendar.Every(interval), now)
	must.Succeed(t, err)
	bid.Job.Caller = contract.CallerRunSchedule
	bid.Job.CatchUp = &contract.CatchUp{Upcoming: calendar.Upcoming(calendar.Every(interval), bid.Job, time.UTC, 2)}
	return bid
}

func TestStoringTheNextRunChangesNothingElse(t *testing.T) {
	for name, e := range map[string]register.Entry{
		"released":      released,
		"led":           led,
		"possibly lost": withMemory(released, 0),
		"quarantined":   with(released, func(e *register.Entry) { e.Quarantine = time.Hour }),
	} {
		bid := startingBid(t, time.Hour, e.Now)
		c, verdict, err := register.Acquire(bid, "")(e)
		if err != nil || verdict != contract.Done || c == nil || c.Next == nil || !c.Next.Due.Equal(bid.Job.Period.Next) {
			t.Fatalf("%s: got %+v, %v, %v; want the verdict done, and the next run at %v", name, c, verdict, err, bid.Job.Period.Next)
		}
		rest := c.Record
		rest.Next, rest.Keep = nil, e.Keep
		if c.Stamped || c.Leads || c.Vacant || rest != e.Record {
			t.Errorf("%s: got the change %+v, want one without a stamp that keeps %+v", name, c, e.Record)
		}
		e.Record = c.Record
		if again, _, _ := register.Acquire(bid, "")(e); again != nil {
			t.Errorf("%s: a second bid wrote %+v, want no write", name, again)
		}
	}
}

// An earlier release keeps the field Next when it records a run.
func TestALaterRunReplacesTheNextRun(t *testing.T) {
	bid := startingBid(t, time.Hour, start)
	e := with(released, func(e *register.Entry) {
		e.Next = &contract.NextRun{Due: start.Add(-time.Hour), Per: time.Hour / 2, Term: 4}
		e.Run = &contract.Run{Term: 5, Began: start.Add(-2 * time.Hour), Per: 12 * time.Hour}
		e.Run.Period = contract.Period{From: e.Run.Began, Called: e.Run.Began, Next: start.Add(22 * time.Hour), Name: calendar.Unnamed}
	})
	if _, verdict, _ := register.Acquire(bid, "")(e); verdict != contract.Done {
		t.Errorf("got %v after a later run, want done", verdict)
	}
	e.Next.Term = 5
	if _, verdict, _ := register.Acquire(bid, "")(e); verdict != contract.Granted {
		t.Errorf("got %v when the stored time is the newest and has passed, want granted", verdict)
	}
}

func TestTheRecordOutlivesTheWaitForTheNextRun(t *testing.T) {
	for name, stamped := range map[string]time.Time{"new": time.UnixMicro(0), "last stamped long ago": start.Add(-5 * year)} {
		e := with(released, func(e *register.Entry) { e.Stamp = stamped.UnixMicro() })
		bid := startingBid(t, year, start)
		c, _, _ := register.Acquire(bid, "")(e)
		from := stamped
		if e.Stamp == 0 {
			from = start
		}
		if until := from.Add(c.Keep); until.Before(bid.Job.Period.Next.Add(year)) || until.After(start.Add(4*year)) {
			t.Errorf("%s: the record is kept until %v, want one to three years after %v", name, until, bid.Job.Period.Next)
		}
	}
}

func TestANewJobIsListedUntilItIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		bid := startingBid(t, year, time.Now())
		_, err := store.Acquire(t.Context(), bid)
		must.Succeed(t, err)
		for _, step := range []struct {
			order contract.OrderKind
			isJob bool
		}{{contract.OrderPause, true}, {contract.OrderResume, true}, {contract.OrderForget, false}} {
			state, err := store.Steer(t.Context(), bid.Key, contract.Order{Kind: step.order, By: "alice"})
			if err != nil || state.Verdict != contract.Granted || state.IsJob() != step.isJob {
				t.Errorf("%v: got %+v, %v; want granted, and IsJob() = %t", step.order, state, err, step.isJob)
			}
		}
	})
}
