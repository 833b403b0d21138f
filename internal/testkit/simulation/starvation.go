package simulation

import (
	"context"
	"errors"
	"time"

	"example.com/leaderelection"
)

// attempts runs the job for one call of Once. It checks that the call gives up if, and only if,
// three terms in a row have expired early, that is, within five LockTTLs of their start. The work
// sees neither the start nor the end of its term exactly, so the fields atLeast and atMost are a
// lower and an upper bound on the number of such terms.
type attempts struct {
	*instance
	atLeast, atMost int
}

func (a *attempts) run(ctx context.Context) error {
	w, started := a.world, time.Now()
	if a.atLeast >= 3 && !a.machine.isDead() {
		w.violate("a job that starves its lease is given up", "%s starts the job after %d early expiries", a.process, a.atLeast)
	}
	if started.Sub(w.began) >= w.plan.Starvation {
		a.atLeast, a.atMost = 0, a.atMost+1
		return a.job(ctx)
	}
	a.mu.Lock()
	granted := a.granted
	a.mu.Unlock()
	a.starve(ctx)
	isExpired, isMeasured := errors.Is(context.Cause(ctx), leaderelection.ErrLeaseExpired), a.machine.undisturbedSince(granted)
	switch isLong := isMeasured && time.Since(started) > 6*w.plan.TTL; {
	case !isExpired || isLong:
		a.atLeast, a.atMost = 0, 0
	case isMeasured && time.Since(granted) < 2*w.plan.TTL:
		a.atLeast, a.atMost = a.atLeast+1, a.atMost+1
	default:
		a.atLeast, a.atMost = 0, a.atMost+1
	}
	return ctx.Err()
}

// starve blocks the process's requests until ctx is canceled, like a job that uses all connections
// of a pool. Sometimes it starts only after a long time, like an outage during a long job.
func (i *instance) starve(ctx context.Context) {
	ttl := i.world.plan.TTL
	from, step := time.Now(), ttl/8
	if i.machine.Random(6) == 0 {
		from = from.Add(6 * ttl)
	}
	for ctx.Err() == nil && !i.machine.isDead() {
		if !time.Now().Before(from) {
			i.slot.link.inject(losesRequests, 2*step, 0)
		}
		i.world.extendFaults(time.Now().Add(2 * step))
		i.machine.sleep(step)
	}
}

func (a *attempts) checkResult(err error) {
	if errors.Is(err, leaderelection.ErrLeaseExpired) && a.atMost < 3 && !a.machine.isDead() {
		a.world.violate("a job survives occasional outages", "%s gave up after at most %d early expiries", a.process, a.atMost)
	}
}
