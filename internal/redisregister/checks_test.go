package redisregister

import (
	"context"
	"errors"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/register"
)

// sharedClient is a Server whose Stores share their checks.
type sharedClient struct {
	direct
	checks Checks
}

func (c *sharedClient) Checks() *Checks { return &c.checks }

// A program that creates a Store for each call sees no replica that is promoted between two calls.
func TestF13NewStoreProlongsTheFrequentChecks(t *testing.T) {
	t.Parallel()
	client := &sharedClient{direct: direct{client: redistest.StartSentinels(t, 1).Primary().Client(t)}}
	client.checks.MayMove = true
	client.checks.Connect = func(context.Context, string, func(Command) error) error { return errors.ErrUnsupported }
	loadWithNewStore := func() (frequentUntil time.Time) {
		r := New(client)
		_, err := r.Load(t.Context(), "jobs", register.Requester{})
		must.Succeed(t, err)
		r.successor.mu.Lock()
		defer r.successor.mu.Unlock()
		return r.successor.schedule.frequentUntil
	}
	loadWithNewStore()

	want := time.Now().Add(afterArrival)
	if got := loadWithNewStore(); got.Before(want) {
		t.Errorf("the checks are frequent until %v, want at least until %v", got, want)
	}
}
