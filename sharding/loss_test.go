package sharding_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/register"
)

// forgetful is a database that says when it has lost the record of the whole.
type forgetful struct {
	register.Register
	lost atomic.Pointer[time.Time]
	lock atomic.Pointer[register.Lock] // of another program, on the whole
}

func (f *forgetful) Load(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	entry, err := f.Register.Load(ctx, key, by)
	return f.remembers(key, entry), err
}

func (f *forgetful) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	entry, swapped, err := f.Register.Swap(ctx, key, change)
	return f.remembers(key, entry), swapped, err
}

func (f *forgetful) remembers(key string, entry register.Entry) register.Entry {
	if key != "ingest" {
		return entry
	}
	entry.Foreign = f.lock.Load()
	if lost := f.lost.Load(); lost != nil && entry.Stamp == 0 {
		entry.Memory = time.Since(*lost)
	}
	return entry
}

// rewrite changes the record of the whole behind the rules' back.
func (c *cluster) rewrite(how func(*register.Change)) {
	c.Helper()
	entry, err := c.database.Load(c.Context(), "ingest", register.Asker{})
	must.Succeed(c, err)
	change := register.Change{Record: entry.Record, Version: entry.Version}
	how(&change)
	_, _, err = c.database.Swap(c.Context(), "ingest", change)
	must.Succeed(c, err)
}

func TestTwoNumbersNeverWorkAfterTheStoreHasLostItsData(t *testing.T) {
	for _, balancerDies := range []bool{false, true} {
		inCluster(t, 4, func(c *cluster) {
			database := &forgetful{Register: c.database}
			c.database = database
			if c.grow(1); balancerDies {
				c.grow(1)
				c.crash(c.running[0])
			}
			other := c.running[0]
			database.lost.Store(new(time.Now()))
			c.rewrite(func(change *register.Change) { change.Record = register.Record{} })
			c.moves()
			c.shards = 8
			if newcomer := c.join(); balancerDies {
				c.mustBeRefused(other, "has 8 shards")
			} else {
				time.Sleep(retry)
				c.mustBeRefused(newcomer, "has 4 shards")
			}
			if c.moves() > 0 {
				c.Error("the newcomer has worked")
			}
			if !balancerDies {
				c.shards = 4
			}
			c.mustBeEvenIn(2*ttl + soon)
		})
	}
}

func TestNoShardBeginsWhileAnotherProgramHasTheWhole(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		database := &forgetful{Register: c.database}
		c.database = database
		database.lock.Store(&register.Lock{Holder: "old", Left: ttl})
		c.join()
		if time.Sleep(time.Minute); c.moves() > 0 {
			c.Error("it works")
		}
		database.lock.Store(nil)
		c.mustBeEvenIn(soon)
	})
}

// refusing is a database that refuses the password.
type refusing struct{ register.Register }

var errPassword = &contract.ConfigurationError{Problem: "wrong password"}

func (refusing) Load(context.Context, string, register.Asker) (register.Entry, error) {
	return register.Entry{}, errPassword
}

func TestLeadReturnsWhatRetryingCannotMend(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.database = refusing{c.database}
		i := c.join()
		<-i.done
		must.Be(c, i.err, errPassword)
	})
}

// An earlier release knows nothing of shards, and may win the whole.
func TestShardsEndIfAnEarlierReleaseLeadsTheWhole(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(2)
		c.crash(c.running[0])
		c.rewrite(func(change *register.Change) { change.Term, change.Holder, change.Stamped = change.Term+1, "old", true })
		c.mustBeRefused(c.running[0], "has an unsharded leader")
	})
}
