package hooks

import (
	"context"
	"time"
)

// MarginKey is the context key under which an election's store calls carry its safety margin.
type MarginKey struct{}

// MarginFrom returns the safety margin of the election that makes a store call, or 0 if the call does
// not come from an election.
func MarginFrom(ctx context.Context) time.Duration {
	margin, _ := ctx.Value(MarginKey{}).(time.Duration)
	return margin
}
