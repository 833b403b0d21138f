package redisregister

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// doubtedPrimary is a primary behind an address, whose only replica has closed its connection.
type doubtedPrimary struct {
	*Register
	doubt   *doubt
	latency time.Duration
	err     error
	dials   atomic.Int64
}

func newDoubtedPrimary() *doubtedPrimary {
	p := &doubtedPrimary{Register: New(nil)}
	p.checks.Connect = func(_ context.Context, _ string, use func(Command) error) error {
		p.dials.Add(1)
		time.Sleep(p.latency)
		return use(func(...string) (any, error) { return "\nrole:master\nmaster_replid:a\n", p.err })
	}
	p.checks.doubts.observe("a", replicaReport{responsive: 1})
	p.doubt = p.checks.doubts.observe("a", replicaReport{})
	return p
}

func (p *doubtedPrimary) renew(ttl, margin time.Duration) error {
	ctx := context.WithValue(context.Background(), hooks.MarginKey{}, margin)
	return p.confirm(ctx, "jobs", p.doubt, half, time.Now(), ttl)
}

func TestF14AgeOfACheckFitsTheSafetyMargin(t *testing.T) {
	const ms = time.Millisecond
	for _, test := range []struct {
		name        string
		margin, age time.Duration
		wantChecks  int64
	}{
		{name: "the default margin", margin: time.Second, age: 499 * ms, wantChecks: 1},
		{name: "the default margin, too old", margin: time.Second, age: 500 * ms, wantChecks: 2},
		{name: "a small margin", margin: 100 * ms, age: 49 * ms, wantChecks: 1},
		{name: "a small margin, too old", margin: 100 * ms, age: 50 * ms, wantChecks: 2},
		{name: "a large margin", margin: 4 * time.Second, age: 500 * ms, wantChecks: 2},
		{name: "an unknown margin", age: ms, wantChecks: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newDoubtedPrimary()
			must.Succeed(t, p.renew(10*time.Second, test.margin))
			time.Sleep(test.age)
			must.Succeed(t, p.renew(10*time.Second, test.margin))
			if got := p.dials.Load(); got != test.wantChecks {
				t.Errorf("%s: got %d checks, want %d", test.name, got, test.wantChecks)
			}
		})
	}
}

// recordingServer fails every script, and records its arguments.
type recordingServer struct {
	Server
	args []string
}

func (s *recordingServer) Eval(_ context.Context, e Eval) (any, error) {
	s.args = append(s.args, e.Args...)
	return nil, errors.New("ERR not implemented")
}

func TestDoubtedGrantListsOnlyAWaitingCandidate(t *testing.T) {
	for _, unlisted := range []bool{false, true} {
		server := &recordingServer{}
		p := newDoubtedPrimary()
		p.server = server
		grant := register.Change{
			Record:   register.Record{Holder: "caller"},
			Version:  "token/a//",
			Leads:    true,
			Events:   []register.Event{{Kind: "begin"}},
			Unlisted: unlisted,
		}
		_, _, _ = p.Swap(t.Context(), "jobs", grant)
		if isListed := slices.Contains(server.args, member(0, "caller")); isListed == unlisted {
			t.Errorf("with Unlisted = %t, got the arguments %q", unlisted, server.args)
		}
	}
}

func TestElectionsShareSlowChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newDoubtedPrimary()
		p.latency = 6 * time.Second
		var renewals sync.WaitGroup
		for range 1000 {
			renewals.Go(func() { must.Succeed(t, p.renew(10*time.Second, time.Second)) })
			time.Sleep(3 * time.Millisecond)
		}
		renewals.Wait()
		if got := p.dials.Load(); got > 6 {
			t.Errorf("got %d checks for 1000 renewals in 3s, want at most 6", got)
		}
	})
}

// An election would end at a closed client, but a Cluster client also closes its client for one node.
func TestFailedCheckIsRetried(t *testing.T) {
	p := newDoubtedPrimary()
	p.err = errors.New("redis: client is closed")
	if err := p.renew(time.Second, 0); !errkind.IsRejection(err) || errkind.IsClientClosed(err) {
		t.Errorf("got the error %v, want a rejection that does not count as a closed client", err)
	}
}

func TestDoubtEndsTwoMinutesAfterAScaleDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newDoubtedPrimary()
		expectChecks := func(want int64) {
			t.Helper()
			time.Sleep(time.Second)
			must.Succeed(t, p.renew(time.Second, 0))
			if got := p.dials.Load(); got != want {
				t.Errorf("got %d checks, want %d", got, want)
			}
		}
		time.Sleep(118 * time.Second)
		expectChecks(1)
		time.Sleep(time.Second)
		expectChecks(2)
		expectChecks(2)
	})
}

// A replacement keeps the number of responsive replicas, but the silent one may still be promoted.
func TestF14SilentReplicaIsDoubtedBesideItsReplacement(t *testing.T) {
	p := newDoubtedPrimary()
	p.checks.doubts.observe("a", replicaReport{responsive: 1, longestLag: 3 * time.Second})
	if got := p.need(p.doubt, half); got != aCheck {
		t.Errorf("got the need %v, want a check (%v)", got, aCheck)
	}
}

func TestF14OnlyAStalledRequestRaisesADoubt(t *testing.T) {
	type request struct {
		seconds float64
		err     error
	}
	for name, c := range map[string]struct {
		earlier []request
		last    request
		want    need
	}{
		"slow":                         {last: request{seconds: 2.9}, want: nothing},
		"stalled":                      {last: request{seconds: 3.1}, want: aCheck},
		"timed out":                    {last: request{1, context.DeadlineExceeded}, want: aCheck},
		"timed out while reading":      {last: request{1, os.ErrDeadlineExceeded}, want: aCheck},
		"new connection when slow":     {earlier: []request{{seconds: 2}}, last: request{seconds: 6}, want: nothing},
		"stalled when slow":            {earlier: []request{{seconds: 2}}, last: request{seconds: 7.1}, want: aCheck},
		"stalled when fast again":      {earlier: []request{{seconds: 2}, {}}, last: request{seconds: 3.1}, want: aCheck},
		"stalled again":                {earlier: []request{{seconds: 4}}, last: request{seconds: 3.1}, want: aCheck},
		"stalled after a cancellation": {earlier: []request{{2, context.Canceled}}, last: request{seconds: 3.1}, want: aCheck},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newDoubtedPrimary()
			for _, r := range append(c.earlier, c.last) {
				time.Sleep(time.Minute) // ends the previous request's doubt
				end := p.checks.doubts.watchForStall()
				time.Sleep(time.Duration(r.seconds * float64(time.Second)))
				end(r.err)
				p.checks.doubts.observe("a", replicaReport{responsive: 1})
			}
			if got := p.need(p.doubt, half); got != c.want {
				t.Errorf("%s: got the need %v, want %v", name, got, c.want)
			}
		})
	}
}

// A renewal that was resent on a new connection can time out after the original has succeeded.
func TestF14TimeoutRaisesNoDoubtIfThePrimaryHasRepliedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newDoubtedPrimary()
		time.Sleep(time.Second)
		end := p.checks.doubts.watchForStall()
		time.Sleep(time.Second)
		p.checks.doubts.observe("a", replicaReport{responsive: 1})
		time.Sleep(3 * time.Second)
		end(context.DeadlineExceeded)
		p.checks.doubts.observe("a", replicaReport{responsive: 1})
		if got := p.need(p.doubt, half); got != nothing {
			t.Errorf("got the need %v, want none (%v)", got, nothing)
		}
	})
}

// A request that was sent before the primary's last reply must not hide a later one that has stalled.
func TestF14EarlierTimeoutDoesNotHideAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newDoubtedPrimary()
		endEarlier := p.checks.doubts.watchForStall()
		time.Sleep(time.Second)
		p.checks.doubts.observe("a", replicaReport{responsive: 1})
		time.Sleep(time.Second)
		endLater := p.checks.doubts.watchForStall()
		time.Sleep(4 * time.Second)
		endLater(nil)
		endEarlier(context.DeadlineExceeded)
		p.checks.doubts.observe("a", replicaReport{responsive: 1})
		if got := p.need(p.doubt, half); got != aCheck {
			t.Errorf("got the need %v, want a check (%v)", got, aCheck)
		}
	})
}

// When a partition heals, the old primary first receives the reports that a replica sent before its
// promotion. If packets pass in only one direction, nothing follows them.
func TestF14SilentReplicaIsDoubtedAfterItsOldReportsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newDoubtedPrimary()
		p.checks.doubts.observe("a", replicaReport{longestLag: 20 * time.Second})
		for second, want := range []need{aCheck, aCheck, aCheck, aCheck, nothing} {
			time.Sleep(time.Second)
			p.checks.doubts.observe("a", replicaReport{responsive: 1})
			if got := p.need(p.doubt, half); got != want {
				t.Errorf("%d s after the replica's return, got the need %v, want %v", second, got, want)
			}
		}
	})
}
