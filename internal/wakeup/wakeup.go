// Package wakeup implements the sleep of a candidate, which a notification from the store can end
// early. Notifications affect only speed, never safety.
package wakeup

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
)

// Sleep blocks until d has elapsed on the given machine or ctx is done. It returns ctx.Err().
func Sleep(ctx context.Context, m machine.Machine, d time.Duration) error {
	if d <= 0 {
		// Avoid creating a timer. One that fires immediately can crash Go 1.26.8 in a synctest
		// bubble under -race.
		return ctx.Err()
	}
	fired, stop := m.NewTimer(d)
	defer stop()
	select {
	case <-ctx.Done():
	case <-fired:
	}
	return ctx.Err()
}

// Sleeper sleeps until a timeout elapses or a notification wakes it early.
type Sleeper struct {
	Machine       machine.Machine              // provides the timers
	Notifications <-chan contract.Notification // notifications from the store; nil if there are none
	LeaderDied    <-chan struct{}              // closed when the leader's process has died
	// ConfirmLease is signaled when the leader must renew its lease at once, because its work was
	// frozen after a clock jump and may resume only if the lease is still valid.
	ConfirmLease <-chan struct{}
	Stagger      time.Duration // extra delay after an event that may wake many candidates
	idle         int           // consecutive wakeups that brought no new information
}

// Discard drops the pending notification, if there is one, and resets the backoff. Call it just
// before contacting the store, whose response will be more recent than the notification.
func (s *Sleeper) Discard() {
	s.idle = 0
	select {
	case _, open := <-s.Notifications:
		if !open {
			s.Notifications = nil
		}
	default:
	}
}

// ResetBackoff records that the last notification led to new information, which resets the backoff.
func (s *Sleeper) ResetBackoff() { s.idle = 0 }

// WaitForRequest is used by the leader between renewals. It blocks until d has elapsed or a
// notification of an admin request, such as a step-down, arrives. It reports whether such a
// notification arrived. It also returns early if s.ConfirmLease is signaled, s.LeaderDied is closed
// or ctx is done. The error is ctx.Err().
func (s *Sleeper) WaitForRequest(ctx context.Context, d time.Duration) (requested bool, err error) {
	notification, err := s.next(ctx, d, contract.NotificationRequest)
	return notification == contract.NotificationRequest, err
}

// Sleep blocks until d has elapsed, a notification arrives or ctx is done. It returns ctx.Err().
func (s *Sleeper) Sleep(ctx context.Context, d time.Duration) error {
	pause := s.backoff(d)
	if err := Sleep(ctx, s.Machine, pause); err != nil {
		return err
	}
	notification, err := s.wait(ctx, d-pause)
	if err == nil && notification == contract.NotificationMissed && s.Stagger > 0 {
		// NotificationMissed means that the watch on the store has started or restarted, or that
		// the leader's process has died. Either event can wake all candidates at the same time, so
		// stagger the bids.
		idle := s.idle
		_, err = s.wait(ctx, min(s.Stagger, d-pause))
		s.idle = max(s.idle, idle) // keep the count even if the stagger timed out and reset it
	}
	return err
}

// noNotification is the result of a wait that no notification interrupted.
const noNotification contract.Notification = -1

// wait waits up to d for any notification, and returns it. It increments s.idle if a notification
// arrives, and resets s.idle if the wait ends without one. That count determines the backoff.
func (s *Sleeper) wait(ctx context.Context, d time.Duration) (contract.Notification, error) {
	notification, err := s.next(ctx, d, contract.NotificationElected)
	switch {
	case notification != noNotification:
		s.idle++
	case err == nil:
		s.idle = 0
	}
	return notification, err
}

// next returns the next notification that is at least as important as minNotification (the values
// of contract.Notification are ordered by importance). It returns noNotification if d elapses,
// ConfirmLease is signaled or ctx is done first.
func (s *Sleeper) next(ctx context.Context, d time.Duration, minNotification contract.Notification) (contract.Notification, error) {
	if d <= 0 {
		return noNotification, ctx.Err() // avoid creating a timer; see the Sleep function
	}
	fired, stop := s.Machine.NewTimer(d)
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return noNotification, ctx.Err()
		case <-fired:
			return noNotification, ctx.Err()
		case <-s.ConfirmLease:
			return noNotification, ctx.Err()
		case <-s.LeaderDied:
			s.LeaderDied = nil
			return contract.NotificationMissed, ctx.Err() // the store sends no notification when a leader dies
		case notification, open := <-s.Notifications:
			switch {
			case !open:
				s.Notifications = nil
			case notification >= minNotification:
				return notification, ctx.Err()
			}
		}
	}
}

// maxBackoff limits how long notifications are ignored. It is shorter than the time for which a
// store reserves a free lease for the successor that a step-down names, so that the successor bids
// before its reservation ends.
const maxBackoff = 250 * time.Millisecond

// backoff returns how long to ignore notifications at the start of a sleep of length d, so that a
// flood of notifications cannot cause a busy loop (F21 in docs/design/failures.md). A notification
// that arrives during that time is not lost; it stays in its channel.
//
// The result is normally zero. It grows exponentially with the number of consecutive notifications
// that brought no new information (s.idle). The first of those causes no backoff, because one
// notification is expected whenever a watch starts.
func (s *Sleeper) backoff(d time.Duration) time.Duration {
	if s.idle < 2 {
		return 0
	}
	return min(time.Millisecond<<min(s.idle-2, 20), d/8, maxBackoff)
}
