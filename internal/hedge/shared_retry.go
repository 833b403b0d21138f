package hedge

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
)

// A shared call on a dead connection would hold its slot, one of the few for concurrent store
// calls, until the last of its callers gives up. A short timeout would end the call, but would also
// fail the callers of a store that is only slow. The call therefore gets a long timeout, and is
// hedged: while it is slow, further attempts with a short timeout are sent in parallel, one at a
// time.
const (
	minHedgeDelay = 2 * time.Second
	// hedgeTimeout is short because a hedged attempt can get another dead connection from the pool.
	hedgeTimeout  = 5 * time.Second
	quickResponse = minHedgeDelay / 2
	// checkInterval is how often Shared.MayHedge is called again after it has refused an attempt.
	checkInterval = minHedgeDelay / 10
)

// callUntilAnswered makes the call, and repeats it after each timeout until ctx is canceled. The
// timeout doubles, so that the callers eventually get even the slowest response or error.
func (s *Shared) callUntilAnswered(ctx context.Context) (contract.State, error) {
	for timeout := s.Timeout; ; timeout *= 2 {
		start := time.Now()
		state, err := s.callWithin(ctx, timeout)
		took := time.Since(start)
		if err == nil {
			s.latency.Store(int64(took))
			return state, nil
		}
		// Recognize a timeout by how long the call took, because each store's client reports
		// timeouts with a different error.
		if took < timeout || ctx.Err() != nil {
			return state, err
		}
	}
}

// hedge makes further attempts, one at a time, while the call that the callers in b share is
// unusually slow. It ignores their errors, because a server that refuses another connection may
// still answer the call.
func (s *Shared) hedge(ctx context.Context, b *batch) {
	sent := time.Now()
	due := time.NewTimer(max(minHedgeDelay, 2*time.Duration(s.latency.Load())))
	defer due.Stop()
	for {
		select {
		case <-due.C:
		case <-b.done:
		}
		if b.isDone() || ctx.Err() != nil {
			return
		}
		if s.MayHedge != nil && !s.MayHedge(s.isOvertaken(sent)) {
			due.Reset(checkInterval)
			continue
		}
		due.Reset(hedgeTimeout)
		isFree := s.hedging.TryLock()
		if !isFree { // an attempt for an earlier batch has not returned
			continue
		}
		state, err := s.callWithin(ctx, hedgeTimeout)
		s.hedging.Unlock()
		if err == nil {
			b.finish(state, nil)
			b.cancel()
		}
	}
}

// RecordResponse records that the store has just answered another request, such as a renewal, which
// was sent at the given time. A quick response shows that the store is not slow, so a shared call
// that was sent earlier and is still waiting must have another problem, such as a dead connection.
func (s *Shared) RecordResponse(sent time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(sent) < quickResponse {
		s.lastQuick = sent
	}
}

func (s *Shared) isOvertaken(sent time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastQuick.After(sent)
}

func (s *Shared) callWithin(ctx context.Context, timeout time.Duration) (contract.State, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return s.Call(ctx)
}
