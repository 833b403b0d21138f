package register_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// A crashLoop applies rules to the record of an hourly job, whose leases all expire.
type crashLoop struct {
	t *testing.T
	register.Entry
	bids int
}

func newCrashLoop(t *testing.T) *crashLoop {
	return &crashLoop{t: t, Entry: with(nothing, func(e *register.Entry) { e.Now = start.Add(40 * time.Minute) })}
}

func (l *crashLoop) apply(rule register.RuleFunc) (*register.Change, contract.Verdict) {
	l.t.Helper()
	c, verdict, err := rule(l.Entry)
	must.Succeed(l.t, err)
	if c != nil {
		l.Record = c.Record
	}
	l.Age, l.Now = ttl, l.Now.Add(ttl)
	return c, verdict
}

// bid sends a bid of RunSchedule with a new claim, after changing it with edit.
func (l *crashLoop) bid(edit func(*contract.Job)) (*register.Change, contract.Verdict) {
	l.t.Helper()
	l.bids++
	bid := startingBid(l.t, time.Hour, l.Now)
	bid.Claim, bid.Job.CatchUp, bid.Job.RetryFailed = fmt.Sprint(l.bids), nil, true
	bid.Yield.Term = l.Term
	bid.Yield.Waited = ttl // the bidder has waited for its slot
	edit(&bid.Job)
	return l.apply(register.AcquireRule(bid, ""))
}

// grants sends twenty bids, and returns how many were granted.
func (l *crashLoop) grants(edit func(*contract.Job)) (n int) {
	l.t.Helper()
	for range 20 {
		if _, verdict := l.bid(edit); verdict == contract.Granted {
			n++
		}
	}
	return n
}

func (l *crashLoop) release(claim string, end contract.End) *register.Change {
	l.t.Helper()
	c, _ := l.apply(register.ReleaseRule(contract.Lease{Claim: claim, Term: l.Term}, end, ""))
	return c
}

func asItIs(*contract.Job) {}

func TestInstancesThatDisagreeShareTheCount(t *testing.T) {
	l := newCrashLoop(t)
	waitingSinceTheHour := func(job *contract.Job) { job.Period.Called, job.Waited = start, l.Now.Sub(start) }
	alternating := func(job *contract.Job) {
		waitingSinceTheHour(job)
		if l.bids%2 == 1 { // a schedule at half past
			job.Period.From, job.Period.Called, job.Waited = start.Add(30*time.Minute), start.Add(30*time.Minute), job.Waited-30*time.Minute
		}
	}
	if got := l.grants(alternating); got != 6 {
		t.Errorf("got %d grants under two schedules, want 6", got)
	}

	l = newCrashLoop(t)
	l.bid(func(job *contract.Job) { *job = startingBid(t, time.Hour, l.Now.Add(-year)).Job; job.CatchUp = nil })
	if got := l.grants(asItIs); got != 5 {
		t.Errorf("got %d grants after one to an instance whose clock is a year behind, want 5", got)
	}
}

func TestGivingUpIsRecordedOnce(t *testing.T) {
	l := newCrashLoop(t)
	l.grants(asItIs)
	if run := l.Run; run == nil || !run.Failed || run.Attempts != 6 || l.Claim != "" {
		t.Fatalf("got the run %+v and claim %q, want a failed run of 6 attempts, and an ended term", run, l.Claim)
	}
	if c, verdict := l.bid(asItIs); c != nil || verdict != contract.Done {
		t.Errorf("another bid got %v and wrote %+v, want done and no write", verdict, c)
	}
	if _, verdict := l.bid(func(job *contract.Job) { job.Caller = contract.CallerOnce }); verdict != contract.Granted {
		t.Errorf("a bid of Once got %v, want granted", verdict)
	}
	l.Run = &contract.Run{Term: l.Term, Failed: true, Result: "by hand"}
	if c, verdict := l.bid(asItIs); c != nil || verdict != contract.Done {
		t.Errorf("after a later failed run, a bid got %v and wrote %+v, want done and no write", verdict, c)
	}
}

// A holder's Since is later than the record's. The alert JobFailed reads only the run that started
// last, so it would ignore a failed run that seems older than its own last attempt.
func TestGivingUpKeepsTheStartOfTheLastAttempt(t *testing.T) {
	l := newCrashLoop(t)
	for range 6 {
		l.bid(asItIs)
	}
	held := contract.Lease{Claim: l.Claim, Term: l.Term, Since: l.Since.Add(time.Millisecond)}
	l.apply(register.ReleaseRule(held, contract.End{Reason: contract.ReasonStopped, Undone: &contract.Outcome{Failed: true, Undone: true}}, ""))
	l.bid(asItIs)
	if run := l.Run; run == nil || run.Attempts != 6 || !run.Began.Equal(held.Since) {
		t.Errorf("got the run %+v, want one of 6 attempts that began at %v", run, held.Since)
	}
}

func TestAnEarlierFailureDoesNotStandForSixAttempts(t *testing.T) {
	l := newCrashLoop(t)
	l.grants(asItIs)
	l.Now = l.Now.Add(time.Hour)
	if got := l.grants(asItIs); got != 6 || l.Run.Term != l.Term {
		t.Errorf("in the next hour: got %d grants and the run %+v, want 6 and a run of term %d", got, l.Run, l.Term)
	}
}

func TestTheCountStartsAgain(t *testing.T) {
	for name, after := range map[string]func(*crashLoop){
		"a success under another schedule": func(l *crashLoop) {
			earlier := contract.Period{From: start.Add(-time.Minute), Called: start.Add(-time.Minute), Name: calendar.Unnamed}
			l.Run = &contract.Run{Term: l.Term, Began: l.Now, Period: earlier}
		},
		"all clocks were set back": func(l *crashLoop) { l.Now = l.Now.Add(-year) },
	} {
		l := newCrashLoop(t)
		l.grants(asItIs)
		after(l)
		if got := l.grants(asItIs); got != 6 {
			t.Errorf("after %s: got %d grants, want 6", name, got)
		}
	}
}

func TestAWithdrawnBidIsNotAStart(t *testing.T) {
	l, unused := newCrashLoop(t), contract.End{Reason: contract.ReasonUnused}
	for range 3 {
		l.bid(asItIs)
	}
	l.release("1", unused) // arrives after later grants
	l.release("3", unused)
	if c := l.release("refused", unused); c != nil {
		t.Errorf("withdrawing a refused bid wrote %+v, want no write", c)
	}
	if got, want := l.Starts.Claims, []string{"2"}; !slices.Equal(got, want) {
		t.Errorf("got the starts %q, want %q", got, want)
	}
}

func TestWhichTermsHideACrashedRun(t *testing.T) {
	l := newCrashLoop(t)
	l.bid(asItIs)
	l.bid(func(job *contract.Job) { job.Caller = contract.CallerRunNow })
	l.release("2", contract.End{Reason: contract.ReasonUnused})
	if l.Started == nil {
		t.Error("a withdrawn bid of RunNow removed the crashed run")
	}
	l.bid(func(job *contract.Job) { *job = contract.Job{} })
	if l.Started != nil {
		t.Errorf("got the started run %+v under a leader without a job, want none", l.Started)
	}
}
