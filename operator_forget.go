package leaderelection

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/wakeup"
)

// ErrJobNoted is returned by [Operator.Forget] when the election holds the record of a job's most
// recent run. Removing that record would make the job run again.
var ErrJobNoted = errors.New("leaderelection: the election records the last run of a job; if the election is removed, the job will run again the next time it is started")

// Forget removes the election and its history from the store, and reports whether the election
// existed. If an instance joins later, it creates the election again, with higher term numbers than
// before.
//
// Forget does not remove the election in these cases:
//
//   - If the election is paused, or has a live leader or live candidates, Forget returns an error.
//     An instance that has died, or has skipped a job, remains listed as a candidate for a while,
//     so Forget first waits until such entries expire or ctx is canceled.
//   - If the election holds the record of a job's most recent run (see [Election.Once]) and jobToo
//     is false, Forget returns [ErrJobNoted]. Without that record, the job would run again the next
//     time it is started.
//
// Forget cannot detect an instance of [Election.RunSchedule] between runs, so stop those first.
func (o Operator) Forget(ctx context.Context, jobToo bool) (bool, error) {
	if err := o.validate(); err != nil {
		return false, err
	}
	for waited := false; ; waited = true {
		found, err := o.Store.Inspect(ctx, o.Key, 0)
		if err != nil {
			return false, fmt.Errorf("leaderelection: inspecting the election: %w", err)
		}
		who, expiresIn := lastParticipant(found)
		switch {
		case found.Pause != nil:
			return false, fmt.Errorf("leaderelection: %q is paused by %s: resume it before forgetting it", o.Key, found.Pause.By)
		case who != "" && (waited || expiresIn == 0):
			return false, fmt.Errorf("leaderelection: %q is in use by %s: stop all of its instances and try again", o.Key, who)
		case who == "":
			state, err := o.submit(ctx, contract.AdminRequest{Kind: contract.RequestForget, JobToo: jobToo})
			switch {
			case err != nil:
				return false, err
			case state.Verdict == contract.Granted, state.Verdict == contract.Vacant:
				return state.Verdict == contract.Granted, nil
			case state.Verdict == contract.Done:
				return false, ErrJobNoted
			}
			who, expiresIn = "an old leader", max(0, state.Remaining)+time.Millisecond
		}
		expires := time.Now().Add(expiresIn)
		if err := wakeup.Sleep(ctx, machine.Real{}, expiresIn); err != nil {
			reason := fmt.Sprintf("%s may still be participating in %q for another %v", who, o.Key, time.Until(expires).Round(time.Second))
			return false, &errkind.PendingError{Reason: reason, Err: err}
		}
	}
}

// lastParticipant returns the name of the participant that will remain in the member list the
// longest, and how long until its entry expires unless it contacts the store again. If the election
// has a live leader, it returns a description of that leader and 0. The name is "" if the election
// has no participants.
func lastParticipant(found contract.Inspection) (who string, expiresIn time.Duration) {
	l := found.Leader
	if l != nil && l.Term == 0 {
		return l.InstanceID + ", a program that does not use this library", 0
	}
	if l != nil && found.Now.Sub(l.LastHeartbeat) < found.TTL/2 {
		return fmt.Sprintf("%s, the current leader (last heartbeat %v ago)", l.InstanceID, found.Now.Sub(l.LastHeartbeat).Round(time.Second)), 0
	}
	for _, candidate := range found.Members {
		if left := candidate.Until.Sub(found.Now) + time.Millisecond; left > expiresIn {
			who, expiresIn = candidate.ID, left
		}
	}
	return who, expiresIn
}
