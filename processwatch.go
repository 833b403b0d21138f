package leaderelection

import (
	"context"
	"log/slog"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
)

// processWatch watches the leader's process, if that is on this machine: once it is dead, nobody has to
// wait for the end of its lease. See WithCrashTakeover.
type processWatch struct {
	lease contract.Lease // by which it leads
	dead  <-chan struct{}
	end   context.CancelFunc
}

// watch returns the watch over the leader that a refusal has named. It ends this one, unless the leader's
// process is the same.
func (w processWatch) watch(lease contract.Lease, on machine.Machine) processWatch {
	if w.dead != nil && lease.Process == w.lease.Process {
		w.lease = lease
		return w
	}
	w.stop()
	if lease.Process == "" {
		return processWatch{}
	}
	ctx, end := context.WithCancel(context.Background())
	dead := on.Watch(ctx, lease.Process)
	if dead == nil {
		end()
		return processWatch{}
	}
	return processWatch{lease, dead, end}
}

func (w processWatch) stop() {
	if w.end != nil {
		w.end()
	}
}

// sawDeath reports whether the leader has been proved dead.
func (w processWatch) sawDeath() bool {
	select {
	case <-w.dead:
		return true
	default:
		return false
	}
}

// releaseForTheDead releases the lease of a leader that can't do it any more. That leaves a vacancy
// like any other: priorities, a pause and a quarantine still count. A Release touches no lease but
// that one, however late it arrives. If it fails, the next refusal begins another watch.
func (c *candidacy) releaseForTheDead(ctx context.Context) {
	if !c.leaderProcess.sawDeath() {
		return
	}
	lease := c.leaderProcess.lease
	lease.Key, lease.InfoKey = c.candidate.Key, c.candidate.InfoKey
	c.leaderProcess.stop()
	c.leaderProcess = processWatch{}
	if c.releaseOnce(ctx, lease, contract.End{Reason: contract.ReasonDied}, c.timing.heartbeat) == nil {
		c.log(slog.LevelInfo, "the leader's process has died; its lease is over", slog.String("leader", lease.ID), slog.Int64("term", lease.Term))
	}
}
