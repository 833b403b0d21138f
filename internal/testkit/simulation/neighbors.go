package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/internal/wakeup"
	"example.com/leaderelection/register"
)

// Neighbors are elections that must not affect the one under test. They change leaders often, so
// that they write many records and send many notifications.

// runSecondDatabase runs an election with the same name and the same InstanceIDs in another database.
// As in Redis, its notifications also reach the watchers of the first database.
func (w *world) runSecondDatabase() {
	const name = "second database"
	on := newMachine(name, 1, rand.New(rand.NewPCG(w.plan.Seed, hash(name))))
	link := newLink(w, w.plan.Seed^hash(name))
	link.plan.HonorsContext = true
	link.host = w.newHost(w.checkQuarantine)
	link.host.notifyOthers = w.notifyFirstDatabase
	store := register.New(connection{link, on})
	for n := 0; wakeup.Sleep(w.ctx, on, on.Random(w.plan.TTL/2)) == nil; n++ {
		id := fmt.Sprintf("%c0", 'a'+n%w.plan.Candidates)
		bid := contract.Bid{Candidate: contract.Candidate{Key: leaderelection.DefaultRedisKeyName, ID: id, TTL: w.plan.TTL}, Claim: fmt.Sprint(name, n)}
		state, err := store.Acquire(w.ctx, bid)
		if err != nil || state.Verdict != contract.Granted {
			continue
		}
		_, _ = store.Administer(w.ctx, bid.Key, contract.AdminRequest{Kind: contract.RequestStepDown, By: name})
		_ = store.Release(w.ctx, contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim, Term: state.Term}, contract.End{})
	}
}

func (w *world) notifyFirstDatabase(now register.Entry, c register.Change) {
	// The client sees that the record comes from another database, so it marks the entry as
	// possibly out of date.
	if w.plan.KnowsDatabase {
		now.Memory = 0
	}
	w.host.change(func() {
		for _, watcher := range w.host.watchers {
			if c.Concerns(watcher.id) {
				watcher.tell(now)
			}
		}
	})
}

func otherElection(n int) string { return fmt.Sprint("other", n+1) }

// runOtherElection runs the nth other election of the process until ctx is canceled. It shares the
// store, the machine and the network with the election under test.
func (i *instance) runOtherElection(ctx context.Context, n int) {
	config := i.world.plan.config(i.id, i.slot.number)
	config.RedisKeyName = otherElection(n)
	store := hooks.Attach(i.store, hooks.Hooks{Machine: i.machine})
	election, err := leaderelection.New(store, config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		panic(err) // the plan is invalid
	}
	_ = election.Lead(ctx, func(ctx context.Context) error {
		return wakeup.Sleep(ctx, i.machine, config.RetryInterval+i.machine.Random(config.LockTTL))
	})
}

// pooledStore gives a leader's calls the priority that they have in the SQL stores.
type pooledStore struct{ *register.Store }

// Renew implements contract.Store.
func (s pooledStore) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	return s.Store.Renew(sqlpool.ForRenewal(ctx), lease)
}

// Release implements contract.Store.
func (s pooledStore) Release(ctx context.Context, lease contract.Lease, end contract.End) error {
	return s.Store.Release(sqlpool.ForRelease(ctx, lease, end), lease, end)
}

// pooled limits the concurrent calls of a process, with the code that the SQL stores use for that.
type pooled struct {
	connection
	limiter sqlpool.Limiter
}

// Load implements register.Register.
func (p *pooled) Load(ctx context.Context, key string, by register.Requester) (entry register.Entry, err error) {
	err = p.limiter.Do(ctx, func(ctx context.Context) (err error) {
		entry, err = p.connection.Load(ctx, key, by)
		return err
	})
	return entry, err
}

// Swap implements register.Register.
func (p *pooled) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	return sqlpool.NewSwapper(p.Load).Swap(ctx, key, change, func(sqlpool.LockMode) (now register.Entry, swapped bool, err error) {
		err = p.limiter.Try(ctx, func(ctx context.Context) (_ bool, err error) {
			now, swapped, err = p.connection.Swap(ctx, key, change)
			return swapped, err
		})
		return now, swapped && err == nil, err
	})
}
