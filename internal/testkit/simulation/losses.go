package simulation

import (
	"math/rand/v2"
	"slices"
	"time"
)

// This file has the faults in which the server restarts, is replaced or loses data.

// recordLoss records that the server has lost data.
func (w *world) recordLoss() {
	w.forgot.Store(true)
	w.forgetLastRun()
	w.admin.recordLoss()
}

func (w *world) restartEmpty(f Fault) {
	w.restartFrom(f, func() stored { return stored{} })
	w.later(f.For, w.recordLoss)
}

func (w *world) flush(Fault) {
	w.host.change(func() { w.host.stored, w.host.suspect, w.host.marked = stored{}, true, w.host.now() })
	w.recordLoss()
}

// rollBack takes a snapshot now and later restarts the server from it.
func (w *world) rollBack(f Fault) {
	data := w.host.snapshot()
	w.later(f.For, func() { w.host.begin(data); w.recordLoss() })
}

// failOver replaces the server with a replica that has missed the latest writes.
func (w *world) failOver(f Fault) {
	data := w.host.snapshot()
	w.later(f.For, func() { w.promote(data) })
}

// promote replaces the server with a replica that has the given data and the same uptime.
func (w *world) promote(data stored) {
	began := w.host.began
	w.host.begin(data)
	w.host.change(func() { w.host.began, w.host.suspect = began, true })
	w.recordLoss()
}

func (w *world) restart(f Fault) { w.restartFrom(f, func() stored { return w.host.stored }) }

func (w *world) restartFrom(f Fault, data func() stored) {
	w.host.change(func() { w.host.down = true })
	w.later(f.For, func() { w.host.begin(data()) })
}

// restoreOld restarts the server from a much older state.
func (w *world) restoreOld(f Fault) {
	data := w.host.before(time.Now().Add(-f.By))
	w.restartFrom(f, func() stored { return data })
	w.later(f.For, w.recordLoss)
}

// sleepThroughRestore suspends the leader until long after a restore. The backup is from the start
// of the suspension. All processes that are not paused crash at the restore, so that neither they
// nor the server remember a later term.
func (w *world) sleepThroughRestore(f Fault) {
	awake := w.awake()
	at := slices.IndexFunc(awake, func(i *instance) bool { return i.election.IsLeader() })
	if at < 0 {
		return
	}
	backup, restoredAfter := w.host.snapshot(), w.plan.TTL+f.For
	awake[at].pause(restoredAfter+f.By, true)
	w.later(restoredAfter, func() {
		for _, i := range w.awake() {
			i.crash(f.By+w.plan.Heartbeat, false)
		}
		w.host.begin(backup)
		w.recordLoss()
	})
}

// revert restores the server's machine from a memory snapshot, which the server cannot detect.
func (w *world) revert(f Fault) {
	data := w.host.before(time.Now().Add(-f.By))
	w.host.change(func() { w.host.stored = data })
	w.recordLoss()
}

// failOverAndBack fails over to a lagging replica, and later back to the first server with its old
// data.
func (w *world) failOverAndBack(f Fault) {
	first, replica := w.host.snapshot(), w.host.before(time.Now().Add(-f.By))
	w.host.begin(replica)
	w.recordLoss()
	w.later(f.For, func() { w.host.begin(first); w.recordLoss() })
}

// restartTwice restarts the server in quick succession: with its data, then empty, then with its
// data again.
func (w *world) restartTwice(f Fault) {
	w.host.begin(w.host.snapshot())
	w.later(f.For, func() { w.host.begin(stored{}); w.recordLoss() })
	w.later(2*f.For, func() { w.host.begin(w.host.snapshot()) })
}

// cutOff partitions the old primary together with some of the candidates. No replica acknowledges
// its grants. The promoted replica has every acknowledged lease, but may lack later writes.
func (w *world) cutOff(f Fault) {
	if w.host.alone.Load() != nil {
		return
	}
	rng := rand.New(rand.NewPCG(w.plan.Seed, uint64(f.By)))
	old := &host{note: w.note, alarms: w.alarms, isAlone: true}
	data := w.host.snapshot()
	w.host.change(func() {
		h := w.host
		old.incarnation, old.began, old.suspect, old.stored, old.behind = h.incarnation, h.began, h.suspect, h.stored, h.behind
		old.watchers = slices.Clone(h.watchers)
		h.alone.Store(old)
		if rng.IntN(2) == 0 {
			data = h.led
		}
	})
	for _, s := range w.slots {
		s.link.cutOff.Store(rng.IntN(2) == 0)
		if rng.IntN(2) == 0 { // a client that resends unacknowledged requests
			s.link.inject(repeats, f.For, w.plan.TTL/10)
			s.link.inject(delaysAnswers, f.For, w.plan.TTL/5)
		}
	}
	w.promote(data)
	w.later(f.For, func() {
		for _, s := range w.slots {
			s.link.cutOff.Store(false)
		}
		w.host.alone.Store(nil)
		// After the partition heals, both leaders must renew before the one with the higher term
		// deposes the other, so the fault has effects for longer.
		if w.plan.World == Split {
			w.extendFaults(time.Now().Add(2 * w.plan.TTL))
		}
	})
}
