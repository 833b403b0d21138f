package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/wakeup"
)

// queryLog numbers the queries of one process, so that an answer can be traced to its query.
type queryLog struct {
	sent       atomic.Int64 // the latest query that was sent
	leaderless atomic.Int64 // the latest query that found no leader
	mu         sync.Mutex   // serializes the updates of leaderless
}

// recordLeaderless records that the query with the given number found no leader. It keeps the
// highest number, because a process can have several queries in flight, which return in any order.
func (q *queryLog) recordLeaderless(number int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.leaderless.Store(max(number, q.leaderless.Load()))
}

// addQueries makes each process ask for the leader from several goroutines.
func (p *Plan) addQueries(rng *rand.Rand) {
	p.Queries = true
	p.onAnyServer(rng)
}

// Read reports the number of the query as the leader's address, which the simulation does not use
// otherwise.
func (w *witness) Read(ctx context.Context, candidate contract.Candidate) (contract.State, error) {
	number := w.instance.queries.sent.Add(1)
	state, err := w.Store.Read(ctx, candidate)
	switch {
	case err != nil:
	case state.Leader == nil:
		w.instance.queries.recordLeaderless(number)
	default:
		state.Leader.Address = strconv.FormatInt(number, 10)
	}
	return state, err
}

// startQueries starts callers that ask for the leader at random times until ctx is canceled.
func (i *instance) startQueries(ctx context.Context) {
	const callers = 4
	for range callers {
		i.world.background.Go(func() {
			for wakeup.Sleep(ctx, i.machine, i.machine.Random(i.world.plan.Heartbeat)) == nil {
				i.checkQuery(ctx)
			}
		})
	}
}

// checkQuery calls Leader with a random timeout. The answer must come from a query that was sent
// after the call began, and another caller that gives up must not cancel this call.
func (i *instance) checkQuery(ctx context.Context) {
	ctx, cancel := i.machine.WithTimeout(ctx, i.machine.Random(i.world.plan.TTL))
	defer cancel()
	earlier := i.queries.sent.Load()
	leader, err := i.election.Leader(ctx)
	var source int64
	switch {
	case err == nil:
		source, _ = strconv.ParseInt(leader.Address, 10, 64) // 0 fails the check below
	case errors.Is(err, leaderelection.ErrNoLeader):
		source = i.queries.leaderless.Load()
	case errors.Is(err, context.Canceled) && ctx.Err() == nil:
		i.world.violate("callers are independent", "%s did not cancel its call, but got: %v", i.process, err)
		return
	default:
		return
	}
	if source <= earlier {
		i.world.violate("no stale answer", "%s got the answer to query %d, want one after query %d", i.process, source, earlier)
	}
}
