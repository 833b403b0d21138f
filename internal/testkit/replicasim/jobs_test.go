package replicasim

import (
	"time"

	"example.com/leaderelection/contract"
)

// lostRecords is for how long after a planned failover the record of a finished job can be lost. That
// is until the old primary is demoted.
const lostRecords = demoteAfter + 2*time.Second

// A job is started by two machines, of which one runs it, and the other waits or starts later.
type job struct {
	hasWaiter bool
	runs      int
}

// A task is one machine's start of the job.
type task struct {
	ends          time.Duration
	afterFailover time.Duration // when the first run ends
	isDone        bool
}

func prepareForJob(r *run) {
	r.elections = 0
	r.otherClients = 0
	r.hasAlias = false
	r.job = &job{hasWaiter: r.chance(0.5)}
}

// endJobInFailover lets the job end shortly after a planned failover.
func endJobInFailover(r *run) time.Duration {
	const untilFailover = 10 * time.Second
	ends := r.seconds(0, 14)
	r.startJob(&task{ends: r.now + untilFailover + ends, afterFailover: ends})
	second := r.seconds(1, 5)
	if !r.job.hasWaiter {
		second = untilFailover + 25*time.Second
	}
	r.after(second, func() { r.startJob(&task{afterFailover: ends}) })
	r.after(untilFailover, func() { failOverAsPlanned(r) })
	return second + 20*time.Second
}

func (r *run) startJob(t *task) {
	r.newInstance(r.random.IntN(zones), r.drawAcks()).campaign(electionNames[0], t)
}

func (c *candidate) startTask() {
	if c.task == nil {
		return
	}
	c.lock()
	defer c.unlock()
	c.logf("%s starts the job", c.name)
	c.job.runs++
	if c.job.runs > 1 && c.task.afterFailover > lostRecords && c.lastLongShortage == 0 {
		c.failProgress("a job that ended %v after a planned failover ran again", c.task.afterFailover)
	}
}

func (c *candidate) finishTask(lease contract.Lease) {
	c.sleep(c.task.ends - c.clock())
	c.task.isDone = true
	end := contract.End{Reason: contract.ReasonFinished, Done: new(contract.Outcome)}
	for !c.release(lease, end) && c.sleep(c.RecordRetry()) {
		continue
	}
}
