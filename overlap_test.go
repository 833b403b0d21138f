package leaderelection_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

const splitBrainMessage = "another leader was elected"

// electSecondLeader makes the store grant a term to "b" while c still relies on its lease.
func (c *candidate) electSecondLeader(t *testing.T) *candidate {
	t.Helper()
	c.depose(t)
	return c.rival(t, "b").start(t).mustLead(t)
}

// mustHaveRecorded fails the test unless c has sent reports of a deposal with these details.
func (c *candidate) mustHaveRecorded(t *testing.T, want ...string) {
	t.Helper()
	var details recorder
	for _, report := range c.link.sent(reportDeposed) {
		details.add(report.detail)
	}
	details.mustEqual(t, want...)
}

// stopsIn returns work that needs the given time to return after its cancellation.
func stopsIn(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		<-ctx.Done()
		time.Sleep(d)
		return nil
	}
}

func TestSplitBrainIsReported(t *testing.T) {
	inFakeTime(t, "the other instance still leads", func(t *testing.T) {
		a, works := leadRecording(t)
		b := a.electSecondLeader(t)
		elected := time.Now().UTC().Format(time.RFC3339)
		advance(heartbeat)
		cause := context.Cause(<-works)
		must.Be(t, cause, leaderelection.ErrSplitBrain)
		must.Be(t, cause, leaderelection.ErrDeposed)
		mustContain(t, cause, fmt.Sprintf("leaderelection: deposed: split brain: term %d was granted to b at %s", b.Term(), elected))
		mustCount(t, 1, "errors", a.logs.containing(slog.LevelError, splitBrainMessage))
		mustCount(t, 0, "errors of the second leader", b.logs.at(slog.LevelError))
	})
	inFakeTime(t, "the other term is over", func(t *testing.T) {
		a, works := leadRecording(t)
		a.link.injectOnce(renew, slow(time.Second, 0))
		b := a.electSecondLeader(t)
		want := fmt.Sprintf("term %d was granted", b.Term())
		b.mustStop(t)
		advance(heartbeat + time.Second)
		mustContain(t, context.Cause(<-works), want)
	})
	inFakeTime(t, "the leader is draining", func(t *testing.T) {
		a := newCandidate(t, memstore.New(), "a")
		var cause error
		a.lead(t, func(ctx context.Context) error {
			batch := leaderelection.LeaseContext(ctx)
			<-batch.Done()
			cause = context.Cause(batch)
			return nil
		})
		a.cancel()
		advance(time.Second)
		a.electSecondLeader(t)
		a.mustReturn(t, nil)
		must.Be(t, cause, leaderelection.ErrSplitBrain)
		must.Be(t, a.events.last(leaderelection.ReleaseFailed).Err, leaderelection.ErrSplitBrain)
		mustCount(t, 1, "errors", a.logs.containing(slog.LevelError, splitBrainMessage))
	})
	inFakeTime(t, "TryLead", func(t *testing.T) {
		a := newCandidate(t, memstore.New(), "a")
		a.run(t, func(ctx context.Context) error { return a.TryLead(ctx, untilCanceled) })
		a.electSecondLeader(t)
		a.mustReturn(t, leaderelection.ErrSplitBrain)
	})
	inFakeTime(t, "a job", func(t *testing.T) {
		a := newCandidate(t, memstore.New(), "a").once(t, untilCanceled)
		a.electSecondLeader(t)
		advance(heartbeat)
		a.mustHaveRecorded(t, hooks.TwoLeaders, hooks.TwoLeaders)
	})
}

func TestSplitBrainIsRecordedBeforeAndAfterTheWorkReturns(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.lead(t, stopsIn(time.Minute)).electSecondLeader(t)
		advance(heartbeat)
		a.mustHaveRecorded(t, hooks.TwoLeaders)
		advance(time.Minute)
		a.mustHaveRecorded(t, hooks.TwoLeaders, hooks.TwoLeaders)
	})
}

func TestSplitBrainIsSentAgainAFewTimes(t *testing.T) {
	asNewcomer(t, func(t *testing.T, a *candidate) {
		a.link.inject(failing(errBroken), reportDeposed)
		a.lead(t, stopsIn(time.Minute)).electSecondLeader(t)
		advance(time.Minute / 2)
		a.mustHaveRecorded(t, hooks.TwoLeaders, hooks.TwoLeaders, hooks.TwoLeaders)
		if reports := a.link.sent(reportDeposed); !reports[1].sent.After(reports[0].sent) {
			t.Errorf("got the reports %+v, want a wait between them", reports)
		}
		advance(time.Minute)
	})
}

// A job that declines leaves the election for a while, which must not limit its later retries.
func TestSplitBrainIsSentAgainAfterADeclinedStart(t *testing.T) {
	withHourlyJob(t, "in the second start", func(t *testing.T, h *hourlyJob) {
		next := declinesAfter(0)
		a := h.firstRun(func(ctx context.Context) error {
			work := next
			next = stopsIn(time.Minute)
			return work(ctx)
		})
		advance(time.Minute)
		a.link.inject(failing(errBroken), reportDeposed)
		a.mustLead(t).electSecondLeader(t)
		advance(time.Minute / 2)
		a.mustHaveRecorded(t, hooks.TwoLeaders, hooks.TwoLeaders, hooks.TwoLeaders)
		advance(time.Minute)
	})
}

func TestRetriesOfSplitBrainDoNotDelayTheExit(t *testing.T) {
	for name, test := range map[string]struct {
		fault   fault
		reports int // including the one after the work has returned
	}{
		"the store hangs":         {fault: blackHole, reports: 2},
		"the store fails at once": {fault: failing(errBroken), reports: 4},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			a := newCandidate(t, memstore.New(), "a")
			a.link.inject(test.fault, reportDeposed)
			a.run(t, func(ctx context.Context) error { return a.TryLead(ctx, untilCanceled) })
			a.electSecondLeader(t)
			a.mustReturn(t, leaderelection.ErrSplitBrain)
			reports := a.link.sent(reportDeposed)
			mustCount(t, test.reports, "reports", reports)
			if took := time.Since(reports[0].sent); took > heartbeat {
				t.Errorf("TryLead returned %v after the first report, want at most %v", took, heartbeat)
			}
		})
	}
}

func TestDeposalWithoutASecondTermIsNotSplitBrain(t *testing.T) {
	asLeader(t, func(t *testing.T, a *candidate) {
		a.depose(t)
		advance(heartbeat)
		cause := a.events.last(leaderelection.TermEnded).Err
		if !errors.Is(cause, leaderelection.ErrDeposed) || errors.Is(cause, leaderelection.ErrSplitBrain) {
			t.Errorf("the term ended with %v, want a deposal without split brain", cause)
		}
		mustCount(t, 0, "errors", a.logs.at(slog.LevelError))
		a.mustHaveRecorded(t, "")
	})
}

// lateReturns returns the durations in the warnings about work that has outlasted its lease.
func (c *candidate) lateReturns() (durations []time.Duration) {
	for _, record := range c.logs.read() {
		for attr := range record.Attrs {
			if attr.Key == "late" && record.Level == slog.LevelWarn && strings.Contains(record.Message, "returned after the lease was lost") {
				durations = append(durations, attr.Value.Duration())
			}
		}
	}
	return durations
}

func TestLateReturnIsLogged(t *testing.T) {
	cutOff := func(_ *testing.T, c *candidate) { c.crash() }
	depose := func(t *testing.T, c *candidate) { c.electSecondLeader(t) }
	stop := func(_ *testing.T, c *candidate) { c.cancel() }
	stopAndDepose := func(t *testing.T, c *candidate) {
		c.advanceToRenewal()
		renewals := c.link.sent(renew)
		advance(time.Until(renewals[len(renewals)-1].sent.Add(time.Second)))
		c.cancel()
		c.depose(t)
	}
	for name, test := range map[string]struct {
		fault func(*testing.T, *candidate)
		takes time.Duration
		want  []time.Duration
	}{
		"slow after an expiry":     {fault: cutOff, takes: 7 * time.Second, want: []time.Duration{7*time.Second - margin}},
		"prompt after an expiry":   {fault: cutOff, takes: margin},
		"slow after a deposal":     {fault: depose, takes: 4 * time.Second, want: []time.Duration{4 * time.Second}},
		"prompt after a deposal":   {fault: depose, takes: margin},
		"slow under a valid lease": {fault: stop, takes: 2 * ttl},
		"deposed while it stops":   {fault: stopAndDepose, takes: heartbeat + time.Second, want: []time.Duration{2 * time.Second}},
	} {
		check := func(t *testing.T, c *candidate) {
			test.fault(t, c)
			advance(time.Minute)
			if got := c.lateReturns(); !slices.Equal(got, test.want) {
				t.Errorf("got warnings about delays of %v, want %v", got, test.want)
			}
		}
		inFakeTime(t, "work is "+name, func(t *testing.T) {
			check(t, newCandidate(t, memstore.New(), "a").lead(t, stopsIn(test.takes)))
		})
		inFakeTime(t, "a callback is "+name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			c.OnLoseLeadership(func() { time.Sleep(test.takes) })
			check(t, c.start(t))
		})
	}
}

func TestCommandLogsNoLateReturn(t *testing.T) {
	asNewcomer(t, func(t *testing.T, c *candidate) {
		var err error
		c.Election, err = leaderelection.New(hooks.Attach(c.link, hooks.Hooks{IsCommand: true}),
			leaderelection.NewConfig("jobs"), leaderelection.WithLogger(c.logs.logger()))
		must.Succeed(t, err)
		c.lead(t, stopsIn(5*time.Second)).mustLead(t).crash()
		advance(time.Minute)
		mustCount(t, 0, "warnings about late work", c.lateReturns())
	})
}
