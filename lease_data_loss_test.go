package leaderelection_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// forgetful is a server that loses its data, or goes back to older data, as a Redis does that is restarted.
type forgetful struct {
	*memstore.Register
	mu    sync.Mutex
	began time.Time
	knows bool // it has granted or waited since
}

func (f *forgetful) goBackTo(t *testing.T, backup register.Record, unnoticed bool) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Register, f.began, f.knows = memstore.NewRegister(), time.Now(), unnoticed
	_, _, err := f.Register.Swap(t.Context(), leaderelection.DefaultRedisKeyName, register.Change{Record: backup, Version: "0"})
	must.Succeed(t, err)
}

func (f *forgetful) told(e register.Entry) register.Entry {
	if e.Version = fmt.Sprint(f.began.UnixNano(), "/", e.Version); !f.knows {
		e.Memory = time.Since(f.began)
	}
	return e
}

func (f *forgetful) Load(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	e, err := f.Register.Load(ctx, key, by)
	return f.told(e), err
}

func (f *forgetful) Swap(ctx context.Context, key string, c register.Change) (register.Entry, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	c.Version = strings.TrimPrefix(c.Version, fmt.Sprint(f.began.UnixNano(), "/"))
	e, swapped, err := f.Register.Swap(ctx, key, c)
	f.knows = f.knows || swapped && c.Stamped
	return f.told(e), swapped, err
}

// A leader goes on where the server has forgotten it (F11). But while its lease was over, another may have been
// elected, whom the server has forgotten as well.
func TestF12ForgottenLeaseThatMayHaveEndedIsNotRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // its work was frozen meanwhile
		server := &forgetful{Register: memstore.NewRegister(), began: time.Now().Add(-time.Hour)}
		c := newCandidate(t, register.New(server), "a")
		asks := c.FreezeWork()
		work := <-c.leadRecording(t)
		c.clocks.Jump(0, time.Hour)
		server.goBackTo(t, register.Record{}, false)
		asks <- struct{}{}
		synctest.Wait()
		c.mustNotLead(t)
		must.Be(t, context.Cause(work), leaderelection.ErrDeposed)
	})
	synctest.Test(t, func(t *testing.T) { // its work has not begun
		server := &forgetful{Register: memstore.NewRegister(), began: time.Now().Add(-time.Hour)}
		c := newCandidate(t, register.New(server), "a")
		c.link.next(acquire, func(_ context.Context, execute func()) error {
			execute()
			c.clocks.Jump(0, time.Hour)
			server.goBackTo(t, register.Record{}, false)
			return nil
		})
		c.start(t)
		c.mustNotLead(t)
		pass(2 * ttl)
		c.mustLead(t)
	})
}

// Somebody empties the server, and restores a backup. The server takes that for its own latest record.
func TestF15FollowerNoticesOlderDataThatComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &forgetful{Register: memstore.NewRegister(), began: time.Now().Add(-time.Hour)}
		a := newCandidate(t, register.New(server), "a").start(t)
		backup, err := server.Load(t.Context(), leaderelection.DefaultRedisKeyName, register.Asker{})
		must.Succeed(t, err)
		b := newCandidate(t, register.New(server), "b").start(t)
		pass(2 * ttl)

		a.link.breaks(blackHole, renew)
		backup.Lease = 0 // which has ended since
		server.goBackTo(t, backup.Record, true)
		pass(ttl / 2)
		a.mustLead(t)
		b.mustNotLead(t)
		pass(ttl)
		b.mustLead(t)
	})
}

// The server has forgotten b's term, and remembers a's. c has noticed that it forgets, and waits. So a may not go on.
func TestF12LeaseInDoubtIsNotRenewedInAQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &forgetful{Register: memstore.NewRegister(), began: time.Now().Add(-time.Hour)}
		a := newCandidate(t, register.New(server), "a")
		asks := a.FreezeWork()
		a.leadRecording(t)
		backup, err := server.Load(t.Context(), leaderelection.DefaultRedisKeyName, register.Asker{})
		must.Succeed(t, err)
		a.link.breaks(blackHole, renew) // its machine is suspended
		a.clocks.Jump(-ttl, 0)
		b := newCandidate(t, register.New(server), "b").start(t)
		b.link.breaks(blackHole, renew)
		pass(ttl + time.Second)
		b.mustLead(t)

		server.goBackTo(t, backup.Record, false)
		newCandidate(t, register.New(server), "c").start(t)
		a.link.heal()
		asks <- struct{}{}
		pass(heartbeat)

		b.mustLead(t)
		a.mustNotLead(t)
	})
}
