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
	"example.com/leaderelection/internal/redisprimary"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// doubtedPrimary is a primary behind an address, whose only replica has closed its connection.
type doubtedPrimary struct {
	*Register
	latency time.Duration
	err     error
	dials   atomic.Int64
}

// checkedServer is a Server with the given checks.
type checkedServer struct {
	Server
	checks *Checks
}

func (s checkedServer) Checks() *Checks { return s.checks }

func (m *monitor) observe(reply redisprimary.Reply) {
	m.update(func(s *redisprimary.State, now time.Time) { s.Observe(now, reply) })
}

func newDoubtedPrimary() *doubtedPrimary {
	p := new(doubtedPrimary)
	connect := func(_ context.Context, _ string, use func(Command) error) error {
		p.dials.Add(1)
		time.Sleep(p.latency)
		if p.err != nil {
			return p.err
		}
		return use(func(...string) (any, error) { return "role:master\nmaster_replid:a\n", nil })
	}
	p.Register = New(checkedServer{checks: &Checks{Connect: connect}})
	p.monitor.observe(redisprimary.Reply{Server: redisprimary.Server{ID: "a", Lags: []time.Duration{0}}})
	p.monitor.observe(redisprimary.Reply{Server: redisprimary.Server{ID: "a"}})
	return p
}

func (p *doubtedPrimary) renew(ttl, margin time.Duration) error {
	ctx := context.WithValue(context.Background(), hooks.MarginKey{}, margin)
	return p.confirm(ctx, "jobs", checkKey{"a", redisprimary.Half}, time.Now(), ttl)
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

func TestF14TimeoutRaisesADoubt(t *testing.T) {
	for err, want := range map[error]redisprimary.Need{
		context.DeadlineExceeded: redisprimary.Check,
		os.ErrDeadlineExceeded:   redisprimary.Check,
		context.Canceled:         redisprimary.Nothing,
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newDoubtedPrimary()
			time.Sleep(time.Second)
			_, request := p.monitor.send(t.Context(), "jobs")
			p.monitor.end("jobs", request, err)
			p.monitor.observe(redisprimary.Reply{Server: redisprimary.Server{ID: "a", Lags: []time.Duration{0}}})
			if got := p.need("a", redisprimary.Half); got != want {
				t.Errorf("after the error %q, got the need %v, want %v", err, got, want)
			}
		})
	}
}
