package simulation

import (
	"context"
	"errors"
	"time"

	"example.com/leaderelection"
)

// This file simulates programs that restart their call of Lead or Start, and checks in every run that
// an instance becomes a candidate again after it has lost its lease (F32 in docs/design/failures.md).
// The check for a leader after the faults cannot show that, because a supervisor replaces every
// process whose call has returned.

// callUntilDone makes the process's call, and repeats it after each restartCall.
func (i *instance) callUntilDone(call func(context.Context) error) error {
	for {
		ctx, cancel := context.WithCancel(context.Background())
		i.cancelCall.Store(&cancel)
		err := call(ctx)
		isRestart := ctx.Err() != nil
		cancel()
		if !isRestart || i.isOver() {
			return err
		}
	}
}

// restartCall cancels the running call, which the process then repeats on the same Election.
func (i *instance) restartCall() {
	if cancel := i.cancelCall.Load(); cancel != nil {
		(*cancel)()
	}
}

// isOver reports whether the process was stopped or killed.
func (i *instance) isOver() bool {
	select {
	case <-i.over:
		return true
	default:
		return false
	}
}

// checkRejoins checks that an instance that has lost its lease neither leaves the election nor stays
// idle, unless its user code has asked for that.
func (i *instance) checkRejoins(event leaderelection.Event) {
	switch event.Kind {
	case leaderelection.TermEnded:
		isLoss := errors.Is(event.Err, leaderelection.ErrLeaseExpired) || errors.Is(event.Err, leaderelection.ErrDeposed)
		// A call of TryLead or Acquire ends with its term, and the program decides when to call again.
		isLock := i.world.plan.Tries != nil
		i.hasLost = isLoss && event.Per == 0 && !event.OnDemand && !isLock && !i.world.plan.isService()
	case leaderelection.CampaignStarted:
		i.hasLost = false
		i.campaigns.Add(1)
	case leaderelection.Drained:
		if i.hasLost {
			i.expectCampaign()
		}
	case leaderelection.GaveUp:
		_, panicked := errors.AsType[*leaderelection.PanicError](event.Err)
		hasWatchdog := i.world.plan.Watchdog > 0 && errors.Is(event.Err, leaderelection.ErrDrainTimeout)
		if i.hasLost && !panicked && !hasWatchdog && !errors.Is(event.Err, errWork) && !i.isOver() {
			i.world.violate("a candidate again", "%s left the election after it had lost its lease: %s", i.process, firstLine(event.Err))
		}
	default:
	}
}

// expectCampaign checks that the instance campaigns soon, unless its call returns.
func (i *instance) expectCampaign() {
	since := time.Now()
	before := i.campaigns.Load()
	i.world.soon(2*i.world.plan.TTL, func() {
		isRunning := i.slot.running.Load() == i && !i.isOver()
		isUndisturbed := !i.machine.isPaused() && i.machine.undisturbedSince(since)
		if isRunning && isUndisturbed && i.campaigns.Load() == before {
			i.world.violate("a candidate again", "%s has not campaigned for %v after it had lost its lease", i.process, time.Since(since))
		}
	})
}
