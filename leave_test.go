package leaderelection_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// memberList is a database with a member list, whose bids and removals can suffer faults.
type memberList struct {
	*fakedb.Inspector
	t                  *testing.T
	onBid, onLeave     atomic.Pointer[fault]
	removals           journal[[]int] // the priorities in each call of Leave
	hasReleasedAtLeave atomic.Bool
}

func withMemberList(t *testing.T, name string, test func(*testing.T, *memberList)) {
	inFakeTime(t, name, func(t *testing.T) {
		m := &memberList{Inspector: fakedb.NewInspector(), t: t}
		time.Sleep(time.Hour) // a new database may start with a quarantine
		test(t, m)
	})
}

func suffer(ctx context.Context, f *fault, execute func()) error {
	if f == nil {
		execute()
		return nil
	}
	return (*f)(ctx, execute)
}

func (m *memberList) Load(ctx context.Context, key string, by register.Requester) (register.Entry, error) {
	if by.ID != "" {
		if err := suffer(ctx, m.onBid.Load(), func() { _, _ = m.Inspector.Load(ctx, key, by) }); err != nil {
			return register.Entry{}, err
		}
	}
	return m.Inspector.Load(ctx, key, register.Requester{})
}

func (m *memberList) Leave(ctx context.Context, key, id string, priorities []int) error {
	m.removals.add(priorities)
	entry, _ := m.Load(ctx, key, register.Requester{})
	m.hasReleasedAtLeave.Store(entry.Claim == "")
	return suffer(ctx, m.onLeave.Load(), func() { _ = m.Inspector.Leave(ctx, key, id, priorities) })
}

func (m *memberList) election(id string, h hooks.Hooks, opts ...leaderelection.Option) *leaderelection.Election {
	opts = append(opts, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	election, err := leaderelection.New(hooks.Attach(register.New(m), h), &leaderelection.Config{InstanceID: id}, opts...)
	must.Succeed(m.t, err)
	return election
}

// run makes a call in the background. The result cancels the call, and returns how long it took to end.
func (m *memberList) run(call func(context.Context) error) (stop func() time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = call(ctx) })
	stop = func() time.Duration {
		start := time.Now()
		cancel()
		running.Wait()
		return time.Since(start)
	}
	m.t.Cleanup(func() { stop() })
	synctest.Wait()
	return stop
}

func (m *memberList) start(id string) (stop func() time.Duration) {
	return m.run(m.election(id, hooks.Hooks{}).Start)
}

func (m *memberList) mustList(want ...string) {
	m.t.Helper()
	found, err := register.New(m).Inspect(context.Background(), leaderelection.DefaultRedisKeyName, 0)
	must.Succeed(m.t, err)
	got := make([]string, 0, len(found.Members))
	for _, candidate := range found.Members {
		got = append(got, candidate.ID)
	}
	if !slices.Equal(got, want) {
		m.t.Errorf("the candidates are %q, want %q", got, want)
	}
}

func (m *memberList) mustHaveRemovals(want int) {
	m.t.Helper()
	if got := m.removals.read(); len(got) != want {
		m.t.Errorf("got removals for the priorities %v, want %d removals", got, want)
	}
}

func doNothing(context.Context) error { return nil }

// callsThatWait are all calls that wait for a held lease.
var callsThatWait = map[string]func(context.Context, *leaderelection.Election) error{
	"Start":       func(ctx context.Context, e *leaderelection.Election) error { return e.Start(ctx) },
	"RunSchedule": func(ctx context.Context, e *leaderelection.Election) error { return e.RunSchedule(ctx, doNothing) },
	"leader lock": func(ctx context.Context, e *leaderelection.Election) error { return e.TryLead(ctx, doNothing) },
	"Acquire": func(ctx context.Context, e *leaderelection.Election) error {
		term, err := leaderelection.Acquire(ctx, e)
		if err != nil {
			return err
		}
		return term.Release()
	},
	"Once": func(ctx context.Context, e *leaderelection.Election) error {
		_, err := e.Once(ctx, time.Minute, doNothing)
		return err
	},
	"RunNow": func(ctx context.Context, e *leaderelection.Election) error {
		_, err := e.RunNow(ctx, doNothing)
		return err
	},
}

var everyMinute = leaderelection.WithSchedule(crontab.Every(time.Minute))

func (m *memberList) call(name, id string) (stop func() time.Duration) {
	var opts []leaderelection.Option
	if name == "RunSchedule" || name == "RunNow" {
		opts = append(opts, everyMinute)
	}
	election := m.election(id, hooks.Hooks{TryLeadWaits: true}, opts...)
	return m.run(func(ctx context.Context) error { return callsThatWait[name](ctx, election) })
}

func TestStoppedFollowerLeavesTheMemberList(t *testing.T) {
	for name := range callsThatWait {
		withMemberList(t, name, func(t *testing.T, m *memberList) {
			m.start("a")
			stop := m.call(name, "b")
			advance(time.Minute + time.Second)
			m.mustList("b")
			if took := stop(); took != 0 {
				t.Errorf("the stop took %v, want no time", took)
			}
			m.mustList()
			m.mustHaveRemovals(1)
		})
	}
}

func TestUncontendedCallSendsNoRemoval(t *testing.T) {
	for _, name := range []string{"Start", "Acquire", "leader lock", "Once", "RunNow"} {
		withMemberList(t, name, func(_ *testing.T, m *memberList) {
			m.call(name, "a")()
			m.mustHaveRemovals(0)
		})
	}
	withMemberList(t, "Once that skips the job", func(_ *testing.T, m *memberList) {
		m.call("Once", "a")()
		m.call("Once", "b")()
		m.mustHaveRemovals(0)
	})
}

func TestJobFollowerLeavesWhenItStopsWaiting(t *testing.T) {
	slowJob := func(ctx context.Context) error {
		time.Sleep(time.Second)
		return ctx.Err()
	}
	withMemberList(t, "Once", func(_ *testing.T, m *memberList) {
		m.run(func(ctx context.Context) error {
			_, err := m.election("a", hooks.Hooks{}).Once(ctx, time.Minute, slowJob)
			return err
		})
		m.call("Once", "b")
		m.mustList("b")
		advance(2 * time.Second)
		m.mustList()
	})
	for name, test := range map[string]struct {
		stopsAfter time.Duration
		removals   int
	}{
		"RunSchedule just after a run": {stopsAfter: 5*time.Minute + 3*time.Second, removals: 1},
		"RunSchedule long after a run": {stopsAfter: 5*time.Minute + 50*time.Second, removals: 0},
	} {
		withMemberList(t, name, func(_ *testing.T, m *memberList) {
			schedule := func(id string) func() time.Duration {
				return m.run(func(ctx context.Context) error {
					return m.election(id, hooks.Hooks{}, everyMinute).RunSchedule(ctx, slowJob)
				})
			}
			stopA, stopB := schedule("a"), schedule("b")
			advance(test.stopsAfter)
			m.mustHaveRemovals(0)
			stopA()
			stopB()
			m.mustList()
			m.mustHaveRemovals(test.removals)
		})
	}
}

// The priority of "leader lock" rises while it waits, and the grant removes only the last entry.
func TestEarlierPrioritiesAreRemovedAfterTheRelease(t *testing.T) {
	withMemberList(t, "leader lock", func(t *testing.T, m *memberList) {
		stopLeader := m.start("a")
		m.call("leader lock", "b")
		advance(10 * time.Second)
		stopLeader()
		advance(time.Second)
		if got := m.removals.read(); len(got) != 1 || len(got[0]) < 2 || !m.hasReleasedAtLeave.Load() {
			t.Errorf("got removals %v, released before %v; want one for several priorities, after the release", got, m.hasReleasedAtLeave.Load())
		}
	})
}

func TestLateBidDoesNotListAStoppedFollower(t *testing.T) {
	for name, late := range map[string]fault{
		"the client ignores the cancellation": slow(700*time.Millisecond, 0),
		"the client returns before the server executes the bid": func(ctx context.Context, execute func()) error {
			time.AfterFunc(50*time.Millisecond, execute)
			return blackHole(ctx, nil)
		},
	} {
		withMemberList(t, name, func(_ *testing.T, m *memberList) {
			m.start("a")
			m.onBid.Store(&late)
			m.start("b")()
			advance(time.Second)
			m.mustList()
		})
	}
}

func TestUnavailableStoreHardlyDelaysAStop(t *testing.T) {
	for name, test := range map[string]struct {
		fault fault
		lasts time.Duration
		limit time.Duration
	}{
		"has just frozen":       {fault: slow(time.Minute, 0), limit: 300 * time.Millisecond},
		"has just gone down":    {fault: failing(errBroken)},
		"is known to be down":   {fault: failing(errBroken), lasts: 5 * time.Second, limit: 100 * time.Millisecond},
		"is known to be frozen": {fault: blackHole, lasts: 5 * time.Second, limit: 300 * time.Millisecond},
	} {
		withMemberList(t, name, func(t *testing.T, m *memberList) {
			m.start("a")
			stop := m.start("b")
			m.onBid.Store(&test.fault)
			m.onLeave.Store(&test.fault)
			advance(test.lasts)
			if took := stop(); took > test.limit {
				t.Errorf("the stop took %v, want at most %v", took, test.limit)
			}
			m.mustHaveRemovals(1)
			advance(time.Minute)
		})
	}
}

func TestRejectedInstanceSendsNoRemoval(t *testing.T) {
	withMemberList(t, "wrong password", func(_ *testing.T, m *memberList) {
		m.onBid.Store(new(failing(&contract.ConfigurationError{Problem: "wrong password"})))
		m.start("a")()
		m.mustHaveRemovals(0)
	})
}

func TestFollowerWithTheSameIDIsListedAgain(t *testing.T) {
	withMemberList(t, "twins", func(t *testing.T, m *memberList) {
		m.start("a")
		m.start("b")
		m.start("b")()
		_, err := register.New(m).Administer(t.Context(), leaderelection.DefaultRedisKeyName, contract.AdminRequest{To: "b", Term: -1})
		must.Succeed(t, err)
		advance(retry)
		m.mustList("b")
	})
}
