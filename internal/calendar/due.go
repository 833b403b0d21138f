package calendar

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
)

// DueOf returns the scheduled time at which job's period starts. The result is in the given time
// zone, unless s returns its times in a zone of its own.
func DueOf(s Schedule, job contract.Job, zone *time.Location) time.Time {
	from := job.Period.From.In(zone)
	return from.In(s.Next(from.Add(-1)).Location())
}

type dueKey struct{}

// WithDue returns a copy of ctx from which [DueFrom] reads the given time. If ctx belongs to
// another job that has a due time, passing the zero time keeps DueFrom from returning that job's
// time.
func WithDue(ctx context.Context, due time.Time) context.Context {
	return context.WithValue(ctx, dueKey{}, due)
}

// DueFrom returns the time that was passed to [WithDue], or the zero time.
func DueFrom(ctx context.Context) time.Time {
	due, _ := ctx.Value(dueKey{}).(time.Time)
	return due
}

type requestedAgoKey struct{}

// WithRequestedAgo returns a context that backdates a call of Election.Once by the given duration,
// so that the run belongs to the period in which it was first requested. The "leader once" command
// needs this because it waits for its guardian first, and calls Election.Once again if the store
// rejects its login. Either can last until the next period has started.
func WithRequestedAgo(ctx context.Context, ago time.Duration) context.Context {
	return context.WithValue(ctx, requestedAgoKey{}, ago)
}

// RequestedAt returns the time at which a run was first requested. It subtracts the duration that
// was passed to [WithRequestedAgo] from now, or returns now unchanged if ctx carries no such
// duration.
func RequestedAt(ctx context.Context, now time.Time) time.Time {
	ago, _ := ctx.Value(requestedAgoKey{}).(time.Duration)
	return now.Add(-ago)
}
