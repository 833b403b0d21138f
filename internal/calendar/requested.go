package calendar

import (
	"context"
	"time"
)

type requestedAgoKey struct{}

// WithRequestedAgo returns a context that backdates a call of Once by the given duration, so that the run
// belongs to the period in which it was first requested. The "leader once" command needs this
// because it calls Once again after a rejected login, which might not be fixed until the next
// period has started.
func WithRequestedAgo(ctx context.Context, ago time.Duration) context.Context {
	return context.WithValue(ctx, requestedAgoKey{}, ago)
}

// RequestedAt returns the time at which the run was first requested, for a call made at now. That is now
// itself unless ctx comes from [WithRequestedAgo].
func RequestedAt(ctx context.Context, now time.Time) time.Time {
	ago, _ := ctx.Value(requestedAgoKey{}).(time.Duration)
	return now.Add(-ago)
}
