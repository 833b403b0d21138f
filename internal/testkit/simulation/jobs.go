package simulation

import (
	"context"
	"errors"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// lastRun is the run of a job that the store has noted last, by the true time; zero where the
// store may have forgotten it since. world.mu guards it.
type lastRun struct {
	began time.Time // or later
	noted time.Time // or earlier
	term  int64
}

// doJobs takes part as a scheduler does that has a job: again and again by Once.
func (i *instance) doJobs(ctx context.Context) error {
	for {
		per, pause := i.world.plan.JobPer, i.world.plan.JobPer*5/4
		if i.world.plan.Calendar { // at any minute, and often twice in an hour
			per, pause = leaderelection.PerHour, 10*time.Minute+i.machine.Random(time.Hour)
		}
		_, wall := i.machine.Clocks()
		i.called.Store(wall)
		run, err := i.election.Once(ctx, per, i.job)
		if i.checkRecorded(run); errors.Is(err, leaderelection.ErrStopped) {
			return nil
		} else if err != nil && !errors.Is(err, errWork) && (!errors.Is(err, leaderelection.ErrStuck) || errors.Is(err, leaderelection.ErrDrainTimeout)) {
			return err
		}
		fired, stop := i.machine.NewTimer(pause)
		select {
		case <-fired:
		case <-i.over:
		}
		stop()
	}
}

// job takes a while, and fails sometimes.
func (i *instance) job(ctx context.Context) error {
	done, stop := i.machine.NewTimer(1 + i.machine.Random(i.world.plan.TTL))
	defer stop()
	i.checkNotRepeated()
	err := i.workUntil(ctx, done)
	i.finished.Store(time.Now().UnixNano())
	if outage := time.Duration(i.slot.outage.Load()); i.slot.cutsOff.left() > 0 {
		i.slot.link.suffer([]effect{refuses, blackHole, losesAnswers}[outage%3], outage, 0)
	}
	return err
}

// cutOffAfterJob makes the slot's link fail for f.By whenever one of its jobs ends within f.For.
func (s *slot) cutOffAfterJob(f Fault) {
	s.outage.Store(int64(f.By))
	s.cutsOff.lasts(f.For)
	s.world.trouble(time.Now().Add(f.For + f.By))
}

// checkRecorded checks that Once gives up recording a finished job only for a documented reason.
func (i *instance) checkRecorded(run leaderelection.Run) {
	if !run.Here {
		return
	}
	if i.unrecorded.Store(0); !run.Unnoted {
		// The ledger does not see what a primary records after it has been cut off and replaced.
		if _, noted := i.world.noted.Load(run.Term); !noted && !i.world.forgot.Load() {
			i.world.violate("a finished job is recorded", "%s believes that term %d was recorded", i.process, run.Term)
		}
		return
	}
	i.unrecorded.Store(i.called.Load())
	select {
	case <-i.over:
		return
	default:
	}
	w, finished := i.world, time.Unix(0, i.finished.Load())
	w.mu.Lock()
	lost := w.lostAt.After(finished)
	w.mu.Unlock()
	// The fastest clock counts six LockTTLs in less than four.
	if !lost && w.lastGranted.Load() <= run.Term && time.Since(finished) < 7*w.plan.timingOf(i.slot.number).TTL/2 {
		w.violate("a finished job is recorded", "%s gave up on term %d after %v", i.process, run.Term, time.Since(finished))
	}
}

// checkNotRepeated checks that a process does not repeat a run that it could not record.
func (i *instance) checkNotRepeated() {
	hour := func(called int64) time.Time { return time.Unix(0, called).Truncate(time.Hour) }
	if last := i.unrecorded.Load(); i.world.plan.Calendar && last != 0 && hour(last).Equal(hour(i.called.Load())) {
		i.world.violate("a job runs once in each period", "%s repeats its own unrecorded run", i.process)
	}
}

// checkNote checks that a job is noted as done only if it was.
func (w *world) checkNote(run *contract.Run) {
	w.noted.Store(run.Term, true)
	if _, done := w.completed.Load(run.Term); !done {
		w.violate("a job is noted as done if it was", "the run of %s in term %d", run.InstanceID, run.Term)
	}
}

// runNoted is called when the store has answered that it has noted a run.
func (w *world) runNoted(began time.Time, term int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if began.After(w.lastRun.began) && began.After(w.lostAt) { // else it may have lost the lease, and nothing is noted
		w.lastRun = lastRun{began, time.Now(), term}
	}
}

// forgetsRun is called where the store may have lost what it had noted, or had granted.
func (w *world) forgetsRun() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastRun, w.lostAt = lastRun{}, time.Now()
}

// checkRun checks that no bid for a job is granted that was sent after a run had been noted
// which is recent enough.
func (w *world) checkRun(process string, job contract.Job, sent time.Time) {
	w.mu.Lock()
	last := w.lastRun
	w.mu.Unlock()
	if job.Per > 0 && !w.plan.Calendar && !w.setBack.Load() && last.noted.Before(sent) && last.began.After(time.Now().Add(-job.Per)) {
		w.violate("a job runs once", "%s was granted a bid of %v, though a run was noted that began at %v, and %v are to lie between two",
			process, sent.Sub(w.began), last.began.Sub(w.began), job.Per)
	}
}

// recoverJobs checks that the job is done again in time.
func (w *world) recoverJobs() {
	well, bound := time.Now(), w.plan.recovery()+w.plan.TTL+4*w.plan.JobPer
	if !w.comes(bound-w.often(), func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.lastRun.began.After(well)
	}) {
		w.violate("P4, always a leader again", "no job was done for %v after the last fault ended", bound)
	}
}
