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

// diary records events in order.
type diary struct {
	mu      sync.Mutex
	entries []string
}

func (d *diary) note(entry string) func() {
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.entries = append(d.entries, entry)
	}
}

func (d *diary) expect(t *testing.T, want ...string) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.entries, want) {
		t.Errorf("got callbacks %q, want %q", d.entries, want)
	}
	d.entries = nil
}

func newFakeWithDiary() (*leaderelectiontest.Fake, *diary) {
	f, d := leaderelectiontest.New(), &diary{}
	f.OnBecomeLeader(d.note("become 1"))
	f.OnLoseLeadership(d.note("lose 1"))
	f.OnBecomeLeader(d.note("become 2"))
	f.OnLoseLeadership(d.note("lose 2"))
	return f, d
}

func TestF27CallbacksAlternateInOrder(t *testing.T) {
	f, d := newFakeWithDiary()
	for range 2 {
		f.BecomeLeader()
		f.BecomeLeader()
		d.expect(t, "become 1", "become 2")
		f.LoseLeadership()
		f.LoseLeadership()
		d.expect(t, "lose 1", "lose 2")
	}
}

func TestF28NoLoseWithoutBecome(t *testing.T) {
	f, d := newFakeWithDiary()
	f.LoseLeadership()
	must.Be(t, f.Resign(t.Context()), leaderelection.ErrNotLeader)
	must.Be(t, f.Stop(), nil)
	d.expect(t)
}

func TestLateCallbackRunsPromptly(t *testing.T) {
	f, d := newFakeWithDiary()
	f.BecomeLeader()
	f.OnBecomeLeader(d.note("late"))
	f.OnBecomeLeader(nil)
	f.OnLoseLeadership(nil)
	d.expect(t, "become 1", "become 2", "late")
	f.LoseLeadership()
	f.BecomeLeader()
	d.expect(t, "lose 1", "lose 2", "become 1", "become 2", "late")
}

func TestCallbackCanControlTheFake(t *testing.T) {
	f, d := newFakeWithDiary()
	f.OnBecomeLeader(func() { f.LoseLeadership() })
	f.OnBecomeLeader(d.note("become 4"))
	f.BecomeLeader()
	d.expect(t, "become 1", "become 2", "become 4", "lose 1", "lose 2")
	if f.IsLeader() {
		t.Error("IsLeader = true after a callback called LoseLeadership, want false")
	}
}

func TestPanicOfACallbackReachesTheTest(t *testing.T) {
	f, d := newFakeWithDiary()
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
	d.expect(t, "become 1", "become 2", "lose 1", "lose 2")
}
