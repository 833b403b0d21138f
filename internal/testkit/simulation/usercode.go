package simulation

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// order is what a plan has work do.
type order string

const (
	workReturns order = "return"
	workFails   order = "fail"
	workPanics  order = "panic"
	workHangs   order = "hang"
)

// order tells the work that runs, or the next.
func (i *instance) order(o order) {
	select {
	case i.orders <- o:
	default:
	}
}

// forgetOrder spares work that has not begun yet.
func (i *instance) forgetOrder() {
	select {
	case <-i.orders:
	default:
	}
}

var errWork = errors.New("work failed")

// work is done while the instance leads. It checks what it is promised: that it is
// told of the end before the lease ends (P3), and that nobody else works meanwhile
// who was told to stop.
func (i *instance) work(ctx context.Context) error { return i.workUntil(ctx, nil) }

func (i *instance) workUntil(ctx context.Context, done <-chan time.Time) error {
	i.working.Add(1)
	defer i.working.Add(-1)
	i.world.checkOneLeader(", as " + i.process + " begins to work")
	if i.slot.hangs.left() > 0 {
		i.order(workHangs)
	}
	var o order
	for isOver := false; !isOver; {
		next, stop := i.giveSign(ctx)
		select {
		case <-next:
		case <-ctx.Done():
			stop()
			i.checkToldInTime(context.Cause(ctx))
			if errors.Is(context.Cause(ctx), leaderelection.ErrStuck) && !i.machine.isDead() {
				i.world.violate("work that goes on is not stuck", "%s has given its signs", i.process)
			}
			i.dawdle(&i.slot.slowWork)
			return nil
		case <-done:
			isOver = true
		case o = <-i.orders:
			isOver = true
		}
		stop()
	}
	if o == workHangs {
		i.hang(ctx)
		return nil
	}
	if i.thaw(ctx); ctx.Err() == nil {
		term, _ := leaderelection.TermFromContext(ctx)
		i.world.completed.Store(term, true)
	}
	switch o {
	case workFails:
		return errWork
	case workPanics:
		panic(workPanics)
	default:
		return nil
	}
}

// giveSign gives a sign of life if the plan wants that, and returns when to give the next.
func (i *instance) giveSign(ctx context.Context) (next <-chan time.Time, stop func() bool) {
	holds := i.world.plan.Watchdog
	if holds == 0 {
		return nil, func() bool { return false }
	}
	leaderelection.Progress(ctx, holds)
	return i.machine.NewTimer(holds * 3 / 4)
}

// hang gives no further sign, and checks that the term ends in time by that.
func (i *instance) hang(ctx context.Context) {
	began, limit := time.Now(), i.world.plan.Watchdog*5/4
	i.world.trouble(began.Add(2 * limit))
	late, stop := i.machine.NewTimer(limit)
	defer stop()
	select {
	case <-ctx.Done():
	case <-late:
		if !i.machine.isDead() && i.machine.undisturbedSince(began) {
			i.world.violate("work that hangs loses the lead", "that of %s has hung for %v", i.process, limit)
		}
		<-ctx.Done()
	}
	if errors.Is(context.Cause(ctx), leaderelection.ErrStuck) { // a job that is stuck twice has failed
		term, _ := leaderelection.TermFromContext(ctx)
		i.world.completed.Store(term, true)
		i.stuck.Store(time.Now().UnixNano())
	}
	i.world.trouble(time.Now().Add(i.world.plan.TTL))
	i.dawdle(&i.slot.slowWork)
}

// thaw waits while the instance is in doubt whether it leads: leader run and leader once freeze their command then.
func (i *instance) thaw(ctx context.Context) {
	for i.asks != nil && ctx.Err() == nil && !i.election.IsLeader() {
		i.machine.sleep(i.world.plan.TTL / 50)
	}
}

// dawdle takes as long as the plan wants.
func (i *instance) dawdle(slow *spell) {
	if length := slow.left(); length > 0 {
		i.world.trouble(time.Now().Add(length))
		i.machine.sleep(length)
	}
}

// becomes is a become callback.
func (i *instance) becomes() {
	i.working.Add(1)
	defer i.working.Add(-1)
	term, again := i.election.Term(), i.became.Swap(true)
	if i.machine.isDead() {
		return
	}
	if again {
		i.world.violate("callbacks alternate", "a become callback of %s follows another", i.process)
	}
	if term != 0 { // else it has ended already
		i.world.note(i.process, "leads in term %d", term)
		i.world.checkTerm(i.process, term, true)
	}
	i.world.checkOneLeader(", as the become callback of " + i.process + " runs")
	if i.slot.crashes.left() > 0 {
		i.crashSoon(term%2 == 0)
	}
	i.misbehave()
}

// crashSoon has a leader crash in a moment, and come back under its name or another.
func (i *instance) crashSoon(forGood bool) {
	i.world.later(i.world.plan.TTL/20, func() {
		if i.slot.running.Load() == i && !i.machine.isPaused() {
			i.crash(i.world.plan.TTL/2, forGood)
		}
	})
}

// loses is a lose callback.
func (i *instance) loses() {
	i.working.Add(1)
	defer i.working.Add(-1)
	leads, became := i.election.IsLeader(), i.became.Swap(false)
	if i.machine.isDead() {
		return
	}
	i.world.note(i.process, "has lost the lead")
	if !became {
		i.world.violate("callbacks alternate", "a lose callback of %s follows no become callback", i.process)
	}
	if leads {
		i.world.violate("P3, stop before release", "%s leads in its lose callback", i.process)
	}
	i.misbehave()
}

func (i *instance) misbehave() {
	i.dawdle(&i.slot.slowCallbacks)
	if i.slot.panics.left() > 0 {
		panic("a callback panics")
	}
}

// checkToldInTime checks that work is told while the lease still lasts, where the
// machine ran as it should: it cannot be told while it is paused.
func (i *instance) checkToldInTime(cause error) {
	i.mu.Lock()
	end := i.confirmed
	i.mu.Unlock()
	late := time.Since(end)
	if i.asks == nil && errors.Is(cause, leaderelection.ErrLeaseExpired) && late > 0 && !i.machine.isDead() && i.machine.undisturbedSince(end) {
		i.world.violate("P3, told before the lease ends", "%s was told %v after it", i.process, late)
	}
}

// checkDemoted checks that an instance whose work was recently stuck does not outrank any other.
func (i *instance) checkDemoted(bid contract.Bid) {
	if stuck := i.stuck.Load(); stuck != 0 && time.Since(time.Unix(0, stuck)) < 5*time.Minute && bid.Priority >= slices.Min(i.world.plan.Priorities) {
		i.world.violate("an instance that was stuck goes last", "%s bids with priority %d", i.process, bid.Priority)
	}
}
