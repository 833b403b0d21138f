package sqlpool

import (
	"context"
	"errors"
	"time"
)

// defaultRepeatTime limits the repeats of a caller without a deadline. A call is repeated after the
// Limiter has interrupted (canceled) it because it seemed to hang. Each interruption closes a
// connection, so calls that always hang would otherwise cause logins forever.
const defaultRepeatTime = 10 * time.Second

// repeatWhileInterrupted calls try until it returns anything but [ErrInterrupted], or the caller's
// time is up. It needs no backoff, because the Limiter paces its interruptions.
func repeatWhileInterrupted(ctx context.Context, try func() error) error {
	err := try()
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(defaultRepeatTime)
	}
	for errors.Is(err, ErrInterrupted) && ctx.Err() == nil && time.Now().Before(deadline) {
		err = try()
	}
	return err
}
