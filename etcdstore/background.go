package etcdstore

import (
	"context"
	"time"
)

// maxBriefWait limits how long a request waits for work on which its result does not depend.
const maxBriefWait = 500 * time.Millisecond

// runInBackground starts work that can outlast the request to which ctx belongs. The channel is
// closed when the work returns or times out.
func runInBackground(ctx context.Context, timeout time.Duration, work func(context.Context)) <-chan struct{} {
	ctx, done := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	go func() {
		defer done()
		work(ctx)
	}()
	return ctx.Done()
}

// runBriefly is like runInBackground, but waits for the work for a small part of the request's time.
func runBriefly(ctx context.Context, timeout time.Duration, work func(context.Context)) {
	wait := maxBriefWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/4)
	}
	select {
	case <-runInBackground(ctx, timeout, work):
	case <-ctx.Done():
	case <-time.After(wait):
	}
}
