package leaderelection_test

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/memstore"
)

// formStep is one step of the work, or its setup. It is shorter than every safety margin here.
const formStep = 270 * time.Millisecond

// workWhile works in steps for as long as the condition holds.
func (s *service) workWhile(condition func() bool) {
	s.isWorking.Store(true)
	defer s.isWorking.Store(false)
	for condition() {
		time.Sleep(formStep)
	}
}

// stoppableLoop returns a loop that OnLoseLeadership stops and waits for.
func (s *service) stoppableLoop() func() {
	var isStopped atomic.Bool
	done := make(chan struct{})
	s.OnLoseLeadership(func() {
		isStopped.Store(true)
		<-done
	})
	return func() {
		defer close(done)
		s.workWhile(func() bool { return !isStopped.Load() })
	}
}

// callbackForms are the ways in which programs use the callbacks. A shorter wait for a running
// OnBecomeLeader callback would help the blocking form, but break the polling form and the setup.
var callbackForms = map[string]struct {
	register  func(*testing.T, *service)
	isMistake bool
}{
	"goroutine": {register: func(_ *testing.T, s *service) {
		loop := s.stoppableLoop()
		s.OnBecomeLeader(func() { go loop() })
	}},
	"blocking": {isMistake: true, register: func(_ *testing.T, s *service) {
		s.OnBecomeLeader(s.stoppableLoop())
	}},
	"polling": {register: func(t *testing.T, s *service) {
		s.OnBecomeLeader(func() { s.workWhile(s.IsLeader) })
		s.OnLoseLeadership(func() {
			if s.isWorking.Load() {
				t.Error("OnLoseLeadership ran during a step, want it to wait")
			}
		})
	}},
	"setup": {register: func(_ *testing.T, s *service) {
		s.OnBecomeLeader(func() {
			time.Sleep(formStep)
			s.isWorking.Store(true)
		})
		s.OnLoseLeadership(func() { s.isWorking.Store(false) })
	}},
	"two callbacks": {register: func(_ *testing.T, s *service) {
		s.OnBecomeLeader(func() { time.Sleep(2 * formStep) })
		s.OnBecomeLeader(func() { s.isWorking.Store(true) })
		s.OnLoseLeadership(func() { s.isWorking.Store(false) })
	}},
}

func TestF27FormsOfCallbacks(t *testing.T) {
	for form := range callbackForms {
		for _, how := range []string{"Stop", "canceled context", "step-down", "expired"} {
			for _, lease := range []time.Duration{3 * time.Second, ttl, 5 * time.Minute} {
				for _, age := range []time.Duration{time.Millisecond, 11 * time.Second} {
					inFakeTime(t, fmt.Sprintf("%s/%s/lease %v/at %v", form, how, lease, age), func(t *testing.T) {
						checkForm(t, form, how, lease, age)
					})
				}
			}
		}
	}
}

// checkForm ends a term of the given age, and checks the handover to another instance.
func checkForm(t *testing.T, formName, how string, lease, age time.Duration) {
	form := callbackForms[formName]
	way := termEnds[how]
	store := memstore.New()
	instance := func(id string) *candidate {
		return newCandidateWith(t, store, leaderelection.Config{
			InstanceID:        id,
			LockTTL:           lease,
			HeartbeatInterval: lease * 3 / 10,
			RetryInterval:     lease / 5,
		})
	}
	s := &service{candidate: instance("a")}
	form.register(t, s)
	s.start(t).mustLead(t)
	s.link.inject(failing(errBroken), acquire)
	successor := instance("b")
	successor.OnBecomeLeader(func() {
		mayOverlap := form.isMistake && way.losesLease // the exception in guarantee P3
		if s.isWorking.Load() && !mayOverlap {
			t.Error("the successor leads while the work is still running")
		}
	})
	successor.start(t)
	advance(age)

	way.end(s, t)
	advance(lease + drain)

	successor.mustLead(t)
	if s.isWorking.Load() {
		t.Error("the follower is still working")
	}
	if !way.losesLease {
		mustCount(t, 1, "releases", s.events.of(leaderelection.Released))
	}
	wantWarnings := 0
	if form.isMistake {
		wantWarnings = 1
	}
	mustCount(t, wantWarnings, "warnings", s.logs.containing(slog.LevelWarn, "OnBecomeLeader"))
}
