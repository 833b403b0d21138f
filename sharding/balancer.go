package sharding

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
	"example.com/leaderelection/internal/wakeup"
)

// balancer moves shards, for one term of the whole's election. It only asks leaders to step down, each in the term
// that it has seen. So one that is late, or a second one, can do no more than move a shard in vain.
type balancer struct {
	whole
	settled time.Time // when the shards last were
	takers  map[string]taker
	refused map[shard]bool // their taker was no candidate, so others go in their place
}

// taker is a member that was given shards lately.
type taker struct {
	given  time.Time
	should int       // lead so many since
	losses int       // how often in a row it did not: their work may fail there
	spared time.Time // until then it gets none
}

// mostDoublings is of the time for which a taker is spared. It begins with a LockTTL, at the second loss.
const mostDoublings = 6

func newBalancer(w whole) *balancer {
	return &balancer{whole: w, settled: time.Now(), takers: map[string]taker{}, refused: map[shard]bool{}}
}

func (b *balancer) run(ctx context.Context) error {
	longest := 4*b.config.RetryInterval + 3*b.config.LockTTL
	for sleep(ctx, b.retry()/2) {
		leaderelection.Progress(ctx, 2*longest) // a store may ignore its ctx
		round, cancel := context.WithTimeout(ctx, longest)
		b.round(round)
		cancel()
	}
	return nil
}

// round gives up at the first error: the elections log what is wrong with the store, and the next round comes soon.
func (b *balancer) round(ctx context.Context) {
	if _, moves := b.plan(ctx); len(moves) == 0 {
		clear(b.refused)
		return
	}
	if !b.callTheRoll(ctx) {
		return
	}
	seen, moves := b.plan(ctx)
	for _, m := range moves {
		state, err := b.store.Steer(ctx, m.key, contract.Order{Kind: contract.OrderStepDown, By: "balancer", To: m.to, Term: m.term})
		if errors.Is(err, contract.ErrNotCandidate) { // perhaps for ever: its work of an earlier term may hang
			b.refused[m.shard] = true
			continue
		}
		if err != nil || state.Verdict != contract.Granted {
			return
		}
		seen.led[m.to] = append(seen.led[m.to], m.shard)
		b.takers[m.to] = taker{given: time.Now(), should: len(seen.led[m.to]), losses: b.takers[m.to].losses}
		delete(b.takers, m.from)
	}
}

// plan moves nothing unless it could read all shards. It waits for those that are about to get a leader, but not for
// ever: the work of one may hang on every instance.
func (b *balancer) plan(ctx context.Context) (spread, []move) {
	seen, err := b.survey(ctx)
	switch {
	case err != nil:
		return seen, nil
	case seen.isSettled():
		b.settled = time.Now()
	case time.Since(b.settled) < 3*b.config.LockTTL:
		return seen, nil
	}
	b.noteLosses(seen)
	takers := slices.DeleteFunc(slices.Clone(seen.members), func(id string) bool { return time.Now().Before(b.takers[id].spared) })
	hasLost := func(id string) bool { return b.takers[id].losses > 0 }
	if len(seen.moves(takers, hasLost)) == 0 { // as nearly always: then no history is read
		return seen, nil
	}
	seen.leaveOut(func(one shard) bool {
		found, _ := b.store.Inspect(ctx, one.key, 2) // moves must not depend on the history
		return found.IsFailing()
	})
	seen.pin(b.refused)
	return seen, seen.moves(takers, hasLost)
}

// noteLosses spares a member that has not kept what it was given. Else an instance on which all work fails would have
// the shards of the others interrupted without an end.
func (b *balancer) noteLosses(seen spread) {
	for id, t := range b.takers {
		switch {
		case !slices.Contains(seen.members, id) && !slices.Contains(seen.called, id):
			delete(b.takers, id)
		case t.should > 0 && time.Since(t.given) > contract.Probation*b.config.LockTTL: // it has kept them
			delete(b.takers, id)
		case len(seen.led[id]) < t.should && t.losses == 0: // it may have been restarted
			b.takers[id] = taker{losses: 1}
		case len(seen.led[id]) < t.should:
			b.takers[id] = taker{losses: t.losses + 1, spared: time.Now().Add(b.config.LockTTL << min(t.losses-1, mostDoublings))}
		}
	}
}

// callTheRoll leaves those members who are heard of from now on: one that has died must get no shard. Each answers
// by its next bid, and has the time of two for that.
func (b *balancer) callTheRoll(ctx context.Context) bool {
	_, err := b.store.Steer(ctx, b.config.RedisKeyName, contract.Order{Kind: contract.OrderRollCall})
	var r roll
	for tenths := 0; tenths < 20 && err == nil && sleep(ctx, b.config.RetryInterval/10); tenths++ {
		if r, err = b.roll(ctx); len(r.called) == 0 {
			break
		}
	}
	for _, silent := range r.called {
		b.strikeOff(ctx, silent)
	}
	return err == nil
}

// sleep reports whether ctx lasts.
func sleep(ctx context.Context, d time.Duration) bool {
	return wakeup.Sleep(ctx, machine.Real{}, max(d, time.Millisecond)) == nil
}
