package leaderelectiontest_test

import (
	"slices"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leaderelectiontest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// eventLog records events in order.
type eventLog struct {
	mu      sync.Mutex
	entries []string
}

func (l *eventLog) record(entry string) func() {
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.entries = append(l.entries, entry)
	}
}

func (l *eventLog) expect(t *testing.T, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.entries, want) {
		t.Errorf("got callbacks %q, want %q", l.entries, want)
	}
	l.entries = nil
}

func newFakeWithLog() (*leaderelectiontest.Fake, *eventLog) {
	f, events := leaderelectiontest.New(), &eventLog{}
	f.OnBecomeLeader(events.record("become 1"))
	f.OnLoseLeadership(events.record("lose 1"))
	f.OnBecomeLeader(events.record("become 2"))
	f.OnLoseLeadership(events.record("lose 2"))
	return f, events
}

func TestF27CallbacksAlternateInOrder(t *testing.T) {
	f, events := newFakeWithLog()
	for range 2 {
		f.BecomeLeader()
		f.BecomeLeader()
		events.expect(t, "become 1", "become 2")
		f.LoseLeadership()
		f.LoseLeadership()
		events.expect(t, "lose 1", "lose 2")
	}
}

func TestF28NoLoseWithoutBecome(t *testing.T) {
	f, events := newFakeWithLog()
	f.LoseLeadership()
	must.Be(t, f.Resign(t.Context()), leaderelection.ErrNotLeader)
	must.Be(t, f.Stop(), nil)
	events.expect(t)
}

func TestLateCallbackRunsPromptly(t *testing.T) {
	f, events := newFakeWithLog()
	f.BecomeLeader()
	f.OnBecomeLeader(events.record("late"))
	f.OnBecomeLeader(nil)
	f.OnLoseLeadership(nil)
	events.expect(t, "become 1", "become 2", "late")
	f.LoseLeadership()
	f.BecomeLeader()
	events.expect(t, "lose 1", "lose 2", "become 1", "become 2", "late")
}

func TestCallbackCanControlTheFake(t *testing.T) {
	f, events := newFakeWithLog()
	f.OnBecomeLeader(func() { f.LoseLeadership() })
	f.OnBecomeLeader(events.record("become 4"))
	f.BecomeLeader()
	events.expect(t, "become 1", "become 2", "become 4", "lose 1", "lose 2")
	if f.IsLeader() {
		t.Error("IsLeader = true after a callback called LoseLeadership, want false")
	}
}

func TestPanicOfACallbackReachesTheTest(t *testing.T) {
	f, events := newFakeWithLog()
	panics := true
	f.OnBecomeLeader(func() {
		if panics {
			panic("from a callback")
		}
	})
	func() {
		defer func() {
			if value := recover(); value != "from a callback" {
				t.Errorf("recovered %v, want the callback's panic", value)
			}
		}()
		f.BecomeLeader()
	}()
	panics = false
	f.LoseLeadership()
	events.expect(t, "become 1", "become 2", "lose 1", "lose 2")
}
