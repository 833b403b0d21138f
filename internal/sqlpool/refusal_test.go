package sqlpool_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/internal/sqlpool"
)

// The server has room for two connections, and each commit takes a second.
func TestRenewalsWaitForTheOpenConnectionsOfAFullServer(t *testing.T) {
	withPool(t, func(t *testing.T, p *pool) {
		errFull := errors.New("too many connections")
		p.IsRefusal = func(err error) bool { return errors.Is(err, errFull) }
		var inUse, refused, closed atomic.Int32
		e := p.echo(func(ctx context.Context) error {
			defer inUse.Add(-1)
			if inUse.Add(1) > 2 {
				refused.Add(1)
				return errFull
			}
			err := takes(time.Second)(ctx)
			if err != nil {
				closed.Add(1)
			}
			return err
		})
		for i := range 100 {
			e.start(i+1, sqlpool.ForRenewal, 6*time.Second, nil)
			time.Sleep(99 * ms)
		}
		p.calls.Wait()
		if refused.Load() > 4 || closed.Load() > 0 {
			t.Errorf("%d logins were refused and %d connections closed in 10s, want at most 4 and 0", refused.Load(), closed.Load())
		}

		time.Sleep(3 * time.Second)
		p.start(10, sqlpool.Urgent, hangs)
		p.expectStarted(sqlpool.MaxRunning)
	})
}
