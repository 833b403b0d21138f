package sharding_test

import (
	"context"
	"testing"
	"time"

	"example.com/leaderelection/register"
)

// stepping is a database whose clock steps forward by three LockTTLs at the given time.
type stepping struct {
	register.Register
	at time.Time
}

func (s stepping) stepped(e register.Entry) register.Entry {
	const step = 3 * ttl
	if e.Now.After(s.at) {
		if e.Stamp != 0 && !e.Now.Add(-e.Age).After(s.at) {
			e.Age += step
		}
		e.Now = e.Now.Add(step)
	}
	return e
}

func (s stepping) Load(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	e, err := s.Register.Load(ctx, key, by)
	return s.stepped(e), err
}

func (s stepping) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	e, swapped, err := s.Register.Swap(ctx, key, change)
	return s.stepped(e), swapped, err
}

// After the stop, some shards get a standby whose first bid follows the step. The cluster fails the
// test if two instances work on one shard.
func TestF47ClockStepsAfterAnInstanceHasStopped(t *testing.T) {
	for delay := time.Duration(0); delay < 6*time.Second; delay += 700 * time.Millisecond {
		inCluster(t, 16, func(c *cluster) {
			c.database = stepping{c.database, time.Now().Add(soon + ttl + delay)}
			c.grow(4)
			time.Sleep(ttl)
			c.leave(c.running[0])
			c.mustBeEvenAfter(2 * ttl)
		})
	}
}
