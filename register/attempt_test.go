package register_test

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

func TestRunWithoutAnOutcomeHasFailed(t *testing.T) {
	const crashed = "crashed or lost its lease"
	release := func(end contract.End) func(*process) {
		return func(p *process) { must.Succeed(p, p.store.Release(p.Context(), p.held, end)) }
	}
	expire := func(p *process) { time.Sleep(p.bid.TTL) }
	succeed := release(contract.End{Done: &contract.Outcome{Result: "ok"}})
	bidAgain := func(p *process) { p.expect("after a crash", contract.Granted) }
	withoutJob := func(p *process) { p.bid.Job = contract.Job{} }
	for name, test := range map[string]struct {
		steps []func(*process)
		want  string // the result of the last run; "" if there is none
	}{
		"still running":           {nil, ""},
		"the lease expired":       {[]func(*process){expire}, crashed},
		"the process died":        {[]func(*process){release(contract.End{Reason: contract.ReasonDied})}, crashed},
		"the lease was not used":  {[]func(*process){release(contract.End{Reason: contract.ReasonUnused})}, ""},
		"completed":               {[]func(*process){succeed}, "ok"},
		"recorded after expiry":   {[]func(*process){expire, succeed}, "ok"},
		"interrupted":             {[]func(*process){release(contract.End{Undone: &contract.Outcome{Result: "stopped", Undone: true}})}, "stopped"},
		"the next run is running": {[]func(*process){expire, bidAgain}, ""},
		"a backfill follows":      {[]func(*process){expire, withoutJob, bidAgain, release(contract.End{})}, crashed},
		"an unused lease follows": {[]func(*process){expire, bidAgain, release(contract.End{Reason: contract.ReasonUnused})}, crashed},
		"a repeat succeeds":       {[]func(*process){expire, bidAgain, succeed}, "ok"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := join(t, memstore.NewRegister(), "A")
				p.bid.Job.Per = time.Hour
				p.expect("at first", contract.Granted)
				time.Sleep(time.Second)
				p.renew()
				for _, step := range test.steps {
					step(p)
				}
				state, err := p.store.Read(t.Context(), p.bid.Candidate)
				must.Succeed(t, err)
				var got contract.Run
				if run := state.LastRun(); run != nil {
					got = *run
				}
				if got.Result != test.want {
					t.Errorf("got last run %+v, want the result %q", got, test.want)
				}
				if test.want == crashed && (!got.Failed || got.InstanceID != "A" || got.Per != time.Hour || got.Ended.Sub(got.Began) != time.Second) {
					t.Errorf("got %+v, want a failed hourly run by A that lasted until its last renewal, after 1s", got)
				}
			})
		})
	}
}

// Writers of format 4 and earlier preserved Record.Started when they ran the job, but did not update it.
func TestCrashedRunIsSupersededByARunOfAnEarlierFormat(t *testing.T) {
	for name, record := range map[string]register.Record{
		"completed":   {Run: &contract.Run{Term: 6}},
		"interrupted": {Undone: &contract.Run{Term: 6}},
	} {
		record.Term, record.Started = 6, &contract.Run{Term: 5}
		r := memstore.NewRegister()
		empty, err := r.Load(t.Context(), "job", register.Requester{})
		must.Succeed(t, err)
		_, _, err = r.Swap(t.Context(), "job", register.Change{Record: record, Version: empty.Version})
		must.Succeed(t, err)
		state, err := register.New(r).Read(t.Context(), contract.Candidate{Key: "job"})
		if err != nil || state.LastRun().Term != 6 || state.Undone != nil && state.Undone.Term != 6 {
			t.Errorf("%s: got run %+v, incomplete run %+v and error %v, want only the run of term 6", name, state.Run, state.Undone, err)
		}
	}
}

func TestCrashedRunIsReportedAsFarAsItIsKnown(t *testing.T) {
	began := start.Add(-time.Hour)
	for name, test := range map[string]struct {
		entry register.Entry
		term  int64 // of the crashed run
	}{
		"after a completed run":            {with(aged(led, time.Hour), func(e *register.Entry) { e.Run = &contract.Run{Term: 3} }), 5},
		"a lease of format 4 is held":      {led, 4},
		"the server's clock has gone back": {aged(led, 2*time.Hour), 5},
	} {
		test.entry.Started = &contract.Run{Term: test.term, Began: began, Ended: began}
		state, err := register.New(fixed{entry: test.entry}).Read(t.Context(), contract.Candidate{})
		if run := state.Undone; err != nil || run == nil || run.Term != test.term || !run.Ended.Equal(began) {
			t.Errorf("%s: got the incomplete run %+v and the error %v, want a run of term %d that ended at %v", name, run, err, test.term, began)
		}
	}
}

func TestOutcomeReplacesTheStartedRun(t *testing.T) {
	running := with(led, func(e *register.Entry) { e.Started = &contract.Run{Term: 5} })
	change, _, err := register.ReleaseRule(leaseOf("A", 5), contract.End{Done: &contract.Outcome{}}, "")(running)
	if err != nil || change.Run == nil || change.Started != nil {
		t.Errorf("got the change %+v and the error %v, want one with Run and without Started", change, err)
	}
}
