package calendar

import (
	"context"
	"time"
)

type askedKey struct{}

// AskedAgo has a call of Once with that ctx belong to the period of so long ago. leader once calls anew after a
// refused login, which may be mended after midnight.
func AskedAgo(ctx context.Context, ago time.Duration) context.Context {
	return context.WithValue(ctx, askedKey{}, ago)
}

// Asked returns when the run was asked for, of a call at now.
func Asked(ctx context.Context, now time.Time) time.Time {
	ago, _ := ctx.Value(askedKey{}).(time.Duration)
	return now.Add(-ago)
}
