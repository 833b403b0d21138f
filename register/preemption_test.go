package register_test

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// preemptingBid returns a bid of the host "primary", which outranks the others.
func (f *fleet) preemptingBid() contract.Bid {
	f.store.Watch(f.Context(), "k", "primary")
	bid := f.bidOf("primary")
	bid.Priority = 1
	bid.Preempts = true
	return bid
}

func TestPreemptionAfterFailures(t *testing.T) {
	for name, test := range map[string]struct {
		job       contract.Job
		failed    []string
		succeeded []string
		preempts  bool
	}{
		"of a leader":                 {failed: []string{"primary", "primary"}, preempts: true},
		"of a run without failures":   {job: retriedJob, preempts: true},
		"of a run after one failure":  {job: retriedJob, failed: []string{"primary"}, preempts: true},
		"of a run after two failures": {job: retriedJob, failed: []string{"primary", "primary"}},
		"of the run after that":       {job: retriedJob, failed: []string{"primary", "primary"}, succeeded: []string{"a"}, preempts: true},
	} {
		withFleet(t, name, func(f *fleet) {
			f.terms(runFailed, test.failed...)
			f.terms(runSucceeded, test.succeeded...)
			time.Sleep(time.Hour)
			f.job = test.job
			lease := f.elect("a")
			if got := f.send(f.preemptingBid()).Asked != nil; got != test.preempts {
				f.Fatalf("asked to step down: %t, want %t", got, test.preempts)
			}
			must.Succeed(f.T, f.store.Release(f.Context(), lease, contract.End{Reason: contract.ReasonSteppedDown}))
			if got := f.send(f.bidOf("b")).Preferred == "primary"; got != test.preempts {
				f.Errorf("reserved for the primary: %t, want %t", got, test.preempts)
			}
		})
	}
}

func TestPreemptingHostYieldsUntilARunHasSucceeded(t *testing.T) {
	withFleet(t, "on a host that it outranks", func(f *fleet) {
		f.job = retriedJob
		f.terms(runFailed, "primary", "primary")
		f.mustWait(f.preemptingBid(), slot{1000, 1250})
		f.terms(runSucceeded, "standby")
		time.Sleep(time.Hour)

		equal := f.preemptingBid()
		equal.Priority = 0
		f.mustWait(equal, slot{1000, 1250})
		onlyPreferred := f.preemptingBid()
		onlyPreferred.Preempts = false
		f.mustWait(onlyPreferred, slot{1000, 1250})
		f.mustGrant(f.preemptingBid())
	})
}

func TestReclaimingAJobBacksOff(t *testing.T) {
	withFleet(t, "like any preemption", func(f *fleet) {
		f.job = contract.Job{Per: 10 * time.Second, RetryFailed: true}
		f.terms(runFailed, "primary", "primary")
		f.terms(runSucceeded, "standby")
		time.Sleep(f.job.Per)
		must.Succeed(f.T, f.store.Release(f.Context(), f.mustGrant(f.preemptingBid()), runFailed))
		f.terms(runSucceeded, "standby")

		time.Sleep(time.Minute - time.Second)
		f.mustWait(f.preemptingBid(), slot{1000, 1250})
		lease := f.elect("standby")
		time.Sleep(2 * time.Second)
		if f.send(f.preemptingBid()).Asked != nil {
			f.Error("the end of the backoff interrupted a run that the primary had left to the standby")
		}
		must.Succeed(f.T, f.store.Release(f.Context(), lease, runSucceeded))
		time.Sleep(f.job.Per)
		f.mustGrant(f.preemptingBid())
	})
}

func TestOnlyReclaimingARunClearsTheFailedHosts(t *testing.T) {
	for name, test := range map[string]struct {
		failed []string
		named  bool // the runner is a named successor
		want   []string
	}{
		"the preempting host goes last": {failed: []string{"primary", "other"}},
		"it has failed only once":       {failed: []string{"primary"}, want: []string{"primary"}},
		"another host goes last":        {failed: []string{"other", "other"}, want: []string{"other"}},
		"the run cannot be preempted":   {failed: []string{"primary", "primary"}, named: true, want: []string{"primary"}},
	} {
		withFleet(t, name, func(f *fleet) {
			f.job = retriedJob
			f.terms(runFailed, test.failed...)
			f.terms(runSucceeded, "standby")
			time.Sleep(time.Hour)
			f.elect("standby")
			f.edit(func(r *register.Record) { r.Named = test.named })
			f.send(f.preemptingBid())
			f.mustList(test.want...)
		})
	}
}
