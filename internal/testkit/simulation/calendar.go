package simulation

import (
	"time"

	"example.com/leaderelection/contract"
)

// onceCall is a call of Once with PerHour, as seen during one of its bids.
type onceCall struct {
	hour time.Time // in which it was made, by the caller's clock

	// onTime is false if the caller's clock is an hour or more away from the server's when the bid is
	// executed, or was that far ahead when Once was called. The rules then ignore the calendar. How
	// long the call has waited makes no difference.
	onTime bool
}

// newOnceCall is called when the reply to a bid arrives. wall is the caller's clock at sent.
func newOnceCall(called, wall, sent time.Time) onceCall {
	return onceCall{called.Truncate(time.Hour), wall.Sub(sent).Abs() < time.Hour && time.Since(wall).Abs() < time.Hour && called.Sub(sent) < time.Hour}
}

// calendarRuns are the calls that were granted a lease. world.mu guards it.
type calendarRuns struct {
	byTerm  map[int64]onceCall
	offTime time.Time // the last grant to a call that was not on time, whose run replaces the recorded one
}

// checkPeriod checks the reply to a bid: no hour has two runs, and no hour is skipped because of a
// run in an earlier one.
func (w *world) checkPeriod(process string, call onceCall, sent time.Time, state contract.State) {
	w.mu.Lock()
	runs := &w.calendar
	var run onceCall // that should decide the bid; zero if none is known
	switch state.Verdict {
	case contract.Done:
		run = runs.byTerm[state.Run.Term]
	case contract.Granted:
		if w.lastRun.noted.Before(sent) && runs.offTime.Before(w.lastRun.noted) {
			run = runs.byTerm[w.lastRun.term]
		}
		if runs.byTerm[state.Term] = call; !call.onTime {
			runs.offTime = time.Now()
		}
	default:
	}
	w.mu.Unlock()
	if isDue := run.hour.Before(call.hour); call.onTime && run.onTime && isDue != (state.Verdict == contract.Granted) {
		w.violate("a job runs once in each period", "the bid of %s for hour %v is %v after a run for hour %v",
			process, call.hour.Sub(w.began), state.Verdict, run.hour.Sub(w.began))
	}
}
