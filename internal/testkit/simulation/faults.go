package simulation

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"example.com/leaderelection/contract"
)

// kind describes one kind of fault. The field lasts is the maximum of the fault's duration
// (Fault.For), and the field by is the maximum of its size, such as the length of a delay
// (Fault.By). Both are in LockTTLs.
type kind struct {
	// weight is the relative frequency of the fault in the plan that all worlds (see worlds.go)
	// start from. It is 0 if only some worlds add the fault.
	weight int
	lasts  float64
	by     float64
	inject func(w *world, f Fault)
}

// kinds holds all kinds of faults by name. weightedKinds repeats each name according to its weight. The
// names are sorted before they are drawn, so renaming one changes the plan of every seed.
var (
	kinds         map[string]kind
	weightedKinds []string
)

// Kinds that plans refer to by name.
const (
	suspended    = "suspended"
	clockBack    = "clock back"
	copied       = "copied"
	serverBack   = "server's clock goes back"
	serverSteps  = "server's clock steps forward"
	mistyped     = "LockTTL mistyped"
	restartsCall = "cancels its call, and calls again"
)

func init() {
	kinds = map[string]kind{
		"requests are late":   onLink(6, delaysRequests, 1.5, 2),
		"answers are late":    onLink(4, delaysAnswers, 1.5, 2),
		"requests are lost":   onLink(3, losesRequests, 1.5, 0),
		"answers are lost":    onLink(4, dropsResponses, 1.5, 0),
		"black hole":          onLink(4, blackHole, 2, 0),
		"connections refused": onLink(2, refuses, 1.5, 0),
		"requests repeated":   onLink(4, repeats, 1.5, 2),
		"connections reset":   onSlot(3, 0, 0, func(s *slot, _ Fault) { s.link.reset() }),

		"paused":         onProcess(6, 2, 0, func(i *instance, f Fault) { i.pause(f.For, false) }),
		suspended:        onProcess(2, 2, 0, func(i *instance, f Fault) { i.pause(f.For, true) }),
		"clock forward":  onProcess(1, 0, 2, func(i *instance, f Fault) { i.setClock(f.By) }),
		clockBack:        onProcess(2, 0, 2, func(i *instance, f Fault) { i.setClock(-f.By) }),
		"crash":          onProcess(4, 1, 0, func(i *instance, f Fault) { i.crash(f.For, false) }),
		"crash for good": onProcess(2, 1, 0, func(i *instance, f Fault) { i.crash(f.For, true) }), // the replacement has a new InstanceID
		"stopped":        onProcess(3, 1, 0, func(i *instance, f Fault) { i.stop(f.For) }),
		restartsCall:     onProcess(0, 0, 0, func(i *instance, _ Fault) { i.restartCall() }),
		"resigns":        onProcess(3, 0, 0, func(i *instance, _ Fault) { i.resign() }),

		"asked to step down":               onServer(2, 0, func(w *world, _ Fault) { w.admin.askToStepDown(anySuccessor) }),
		"asked to step down for":           onSlot(3, 0, 0, func(s *slot, _ Fault) { s.world.admin.askToStepDown(s.number) }),
		"elections paused":                 onServer(2, 1.5, func(w *world, f Fault) { w.admin.pause(f.For, false) }),
		"elections paused, not the leader": onServer(1, 1.5, func(w *world, f Fault) { w.admin.pause(f.For, true) }),
		"forgotten":                        onServer(2, 0, func(w *world, _ Fault) { w.admin.forget() }),

		"work returns":    onProcess(2, 0, 0, func(i *instance, _ Fault) { i.order(workReturns) }),
		"work fails":      onProcess(1, 0, 0, func(i *instance, _ Fault) { i.order(workFails) }),
		"work panics":     onProcess(1, 0, 0, func(i *instance, _ Fault) { i.order(workPanics) }),
		"callbacks panic": onSlot(1, 1, 0, func(s *slot, f Fault) { s.panics.lasts(f.For) }),

		// These two can outlast the drain timeout of two LockTTLs, and then the lease.
		"slow to stop":       onSlot(2, 4, 0, func(s *slot, f Fault) { s.slowWork.lasts(f.For) }),
		"callbacks are slow": onSlot(2, 4, 0, func(s *slot, f Fault) { s.slowCallbacks.lasts(f.For) }),

		"server restarts empty":          onServer(4, 1, (*world).restartEmpty),
		"server rolled back":             onServer(4, 2, (*world).rollBack),
		"server fails over to a replica": onServer(4, 1, (*world).failOver),
		"server restarts with its data":  onServer(1, 1, (*world).restart),
		"server frozen":                  onServer(3, 2, (*world).freeze),
		"flushed":                        onServer(3, 0, (*world).flush),
		serverBack:                       onServer(3, 0, (*world).setServerBack).upTo(20),
		"lock taken the old way":         onServer(1, 1, (*world).takePlainLock),
		"lock taken from the leader":     onServer(2, 1, (*world).seize),
		"server is loading":              onServer(2, 1.5, answers(errors.New("loading"))),
		"permission is missing":          onServer(2, 1.5, answers(&contract.ConfigurationError{Problem: "a permission is missing"})),

		"restored from long ago":    onServer(0, 1, (*world).restoreOld).upTo(12),
		"to a replica and back":     onServer(0, 2, (*world).failOverAndBack).upTo(6),
		"primary cut off":           onServer(0, 4, (*world).cutOff).upTo(1),
		"server's machine reverted": onServer(0, 0, (*world).revert).upTo(4),
		"server's clock goes ahead": onServer(0, 0, (*world).setServerAhead).upTo(20),
		serverSteps:                 onServer(0, 0, (*world).stepServer).upTo(1),
		shortensRetention:           onServer(0, 0, (*world).shortenRetention),
		"restarts twice":            onServer(0, 0.2, (*world).restartTwice),
		"frozen as it asks":         onProcess(0, 4, 0, func(i *instance, f Fault) { i.pauseAt(&i.slot.link.onRequest, f.For, false) }),
		"frozen as it hears":        onProcess(0, 4, 0, func(i *instance, f Fault) { i.pauseAt(&i.slot.link.onAnswer, f.For, false) }),
		"suspended as it asks":      onProcess(0, 4, 0, func(i *instance, f Fault) { i.pauseAt(&i.slot.link.onRequest, f.For, true) }),
		"suspended as it hears":     onProcess(0, 4, 0, func(i *instance, f Fault) { i.pauseAt(&i.slot.link.onAnswer, f.For, true) }),
		copied:                      onProcess(0, 4, 0, (*instance).copy),
		"work hangs":                onProcess(0, 0, 0, func(i *instance, _ Fault) { i.order(workHangs) }),
		"crashes whenever it leads": onSlot(0, 12, 0, func(s *slot, f Fault) { s.crashes.lasts(f.For); s.world.extendFaults(time.Now().Add(f.For)) }),
		"hangs whenever it leads":   onSlot(0, 8, 0, func(s *slot, f Fault) { s.hangs.lasts(f.For); s.world.extendFaults(time.Now().Add(f.For)) }),
		"gives up whenever it can":  onSlot(0, 4, 0, func(s *slot, f Fault) { s.givesUp.lasts(f.For); s.world.extendFaults(time.Now().Add(f.For)) }),
		"cut off as its job ends":   onSlot(0, 4, 8, (*slot).cutOffAfterJob),
		"renews late":               onProcess(0, 3, 0, (*instance).renewLate),
		"requests very late":        onLink(0, delaysRequests, 1.5, 10),
		"answers very late":         onLink(0, delaysAnswers, 1.5, 10),
		"repeated very late":        onLink(0, repeats, 2, 10),
		"sleeps through a restore":  onServer(0, 1, (*world).sleepThroughRestore).upTo(5),
		mistyped:                    onServer(0, 3, func(w *world, f Fault) { w.background.Go(func() { w.admin.mistype(f.For) }) }),
		jobKills:                    onServer(0, 30, func(w *world, f Fault) { w.service.kills.lasts(f.For) }),
		jobDeclines:                 onServer(0, 30, func(w *world, f Fault) { w.service.declines.lasts(f.For) }),
		wrongClock:                  onProcess(0, 1, 1, (*instance).restartWithWrongClock),
		burst:                       onProcess(0, 2, 0, (*instance).startBurst),
		runsNow:                     onProcess(0, 3, 0, (*instance).runNow),
		shutsDown:                   onProcess(0, 0, 0, func(i *instance, _ Fault) { i.shutDown() }),
		joinsAtALoss:                onServer(0, 0.5, (*world).joinAtLoss).upTo(4),
		"resumed":                   onServer(0, 0, func(w *world, _ Fault) { w.admin.resumeEarly() }),
	}
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		for range kinds[name].weight {
			weightedKinds = append(weightedKinds, name)
		}
	}
}

// faultPeriod is a period during which a fault is active. It is safe for concurrent use.
type faultPeriod struct{ end atomic.Int64 }

func (p *faultPeriod) lasts(d time.Duration) { p.end.Store(time.Now().Add(d).UnixNano()) }
func (p *faultPeriod) left() time.Duration   { return time.Until(time.Unix(0, p.end.Load())) }

func onLink(weight int, e effect, lasts, by float64) kind {
	return onSlot(weight, lasts, by, func(s *slot, f Fault) { s.link.inject(e, f.For, f.By) })
}

func onSlot(weight int, lasts, by float64, inject func(s *slot, f Fault)) kind {
	return kind{weight: weight, lasts: lasts, by: by, inject: func(w *world, f Fault) { inject(w.slots[f.Who], f) }}
}

// onProcess returns a kind of fault that hits a process, and has no effect unless one is running
// and not paused.
func onProcess(weight int, lasts, by float64, inject func(i *instance, f Fault)) kind {
	return onSlot(weight, lasts, by, func(s *slot, f Fault) {
		if i := s.running.Load(); i != nil && !i.machine.isPaused() {
			inject(i, f)
		}
	})
}

func onServer(weight int, lasts float64, inject func(w *world, f Fault)) kind {
	return kind{weight: weight, lasts: lasts, inject: inject}
}

// upTo sets the maximum of Fault.By, in LockTTLs: how far a restore goes back or a clock is
// changed.
func (k kind) upTo(by float64) kind {
	k.by = by
	return k
}

// setServerAhead sets the server's clock ahead, but only while no lease can be held. That is safe
// for any candidate. In contrast, stepServer also moves the clock during a lease, which is safe
// only for candidates that have read the server's time before.
func (w *world) setServerAhead(f Fault) {
	if !w.ledger.mayHaveValidLease() && !w.host.isHeld() {
		w.host.change(func() { w.host.behind -= f.By })
		// If the simulated operator has paused elections, moving the clock ahead shortens that
		// pause, so its length must no longer be checked.
		w.admin.recordLoss()
		w.forgetLastRun()
		w.oldProgram.lasts(0)
	}
}

// setServerBack sets the server's clock back. The server then cannot report a record's age, so each
// process measures it locally, and a dead leader's lease may last up to twice as long (F39 in
// docs/design/failures.md).
func (w *world) setServerBack(f Fault) {
	w.host.change(func() {
		w.recordSetBack(w.host.entry())
		w.host.behind += f.By
		// Move the expiry of another program's lock back with the clock. Otherwise that lock would
		// last so long that an operator would have to delete it.
		w.host.foreign = w.host.foreign.Add(-f.By)
	})
	w.setBack.Store(true)
	w.extendFaults(time.Now().Add(2 * w.plan.TTL))
}

func (w *world) freeze(f Fault) {
	w.host.change(func() { w.host.frozen = true })
	w.later(f.For, w.host.thaw)
}

const olderProgram = "old-program"

// takePlainLock simulates a program that does not use this library and takes the lock with SET NX
// PX. Its lock ends by expiring.
func (w *world) takePlainLock(f Fault) {
	isHeld := w.host.isHeld()
	w.host.change(func() {
		if !isHeld && !w.host.down { // the program cannot take the lock while the server is down
			w.host.foreign = w.host.now().Add(f.For)
			w.oldProgram.lasts(f.For)
		}
	})
}

// seize is like takePlainLock, but takes the lock by force, which deposes the leader.
func (w *world) seize(f Fault) {
	w.oldProgram.lasts(0)
	w.host.change(func() { w.host.foreign = w.host.now().Add(f.For) })
	w.extendFaults(time.Now().Add(f.For + w.plan.TTL))
}

// answers returns a fault that makes the server fail every request with err.
func answers(err error) func(*world, Fault) {
	return func(w *world, f Fault) {
		w.host.change(func() { w.host.failure = err })
		w.later(f.For, func() { w.host.change(func() { w.host.failure = nil }) })
	}
}
