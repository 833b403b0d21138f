package sharding

import (
	"context"
	"errors"
	"sync"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// member is one call of Lead.
type member struct {
	whole
	stop func() // ends all its elections

	admitted chan struct{} // closed once the store has this instance's number of shards
	admit    sync.Once

	mu  sync.Mutex
	err error // the first
}

// fail ends all elections for an error. nil changes nothing.
func (m *member) fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil && m.err == nil {
		m.err = err
		m.stop()
	}
}

func (m *member) failure() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.err
}

// balance takes part in the election of the whole until ctx ends, and then is a member no more.
func (m *member) balance(ctx context.Context, election *leaderelection.Election) {
	for ctx.Err() == nil {
		err := election.Lead(ctx, func(ctx context.Context) error { return newBalancer(m.whole).run(ctx) })
		if !errors.Is(err, leaderelection.ErrDrainTimeout) { // a balancer that hangs must not end the shards
			m.fail(err)
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), parting)
	defer cancel()
	m.strikeOff(ctx, m.config.InstanceID)
}

// wrapped is a Store that still tells of its pool.
type wrapped struct{ contract.Store }

// UsedUp is as contract.Pooled says.
func (w wrapped) UsedUp() int {
	if pool, ok := w.Store.(contract.Pooled); ok {
		return pool.UsedUp()
	}
	return 0
}

// admission is the store of the whole's election. It tells the member whether it may lead shards.
type admission struct {
	wrapped
	member *member
}

// Acquire ends the member also where the election would try again: after the store has lost its data, others
// may have brought another number. Nobody begins in the quarantine that follows, in which all hear of that.
func (a admission) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	state, err := a.Store.Acquire(ctx, bid)
	switch {
	case errors.Is(err, ErrOtherShards):
		a.member.fail(err)
	case state.Verdict != contract.Quarantined && state.Sharded != nil && state.Sharded.Sharding == bid.Sharding:
		a.member.admit.Do(func() { close(a.member.admitted) })
	}
	return state, err
}
