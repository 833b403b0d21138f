package storecases

import (
	"context"
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

type tenantKey struct{}

// RequireTenant returns an error unless ctx has the value that [JobIsRecordedThroughAHook] passes.
func RequireTenant(ctx context.Context) error {
	if ctx.Value(tenantKey{}) == nil {
		return errors.New("no tenant in the context")
	}
	return nil
}

// JobIsRecordedThroughAHook checks that the request that records a job's run carries the values of
// the caller's context. The store's client must have a hook that calls [RequireTenant] for each
// request. Three instances call Once in turn, and the test fails if the job runs more than once,
// which happens if the hook rejects that request.
func JobIsRecordedThroughAHook(t *testing.T, store contract.Store) {
	t.Helper()
	var runs int
	ranOnce := servertest.RepeatIfStalled(4, func() bool {
		runs = 0
		key := "hooked-" + rand.Text()
		for range 3 {
			election, err := newLock(store, key, 2*time.Second)
			must.Succeed(t, err)
			ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), tenantKey{}, "shop"), await.Timeout)
			_, err = election.Once(ctx, time.Hour, func(context.Context) error {
				runs++
				return nil
			})
			cancel()
			if err != nil {
				t.Logf("Once returned %v", err)
				return false
			}
		}
		return runs == 1
	})
	if !ranOnce {
		t.Errorf("the job ran %d times, want one run and no error", runs)
	}
}
