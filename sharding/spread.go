package sharding

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"example.com/leaderelection/contract"
)

// spread is who leads which shards.
type spread struct {
	roll
	led    map[string][]shard // by instance, the oldest term first; a shard on its way counts for where it goes
	vacant int                // shards that somebody is about to lead
}

// shard is one that is led.
type shard struct {
	key  string
	term int64 // 0 if it can't be moved now
}

func byTerm(a, b shard) int { return cmp.Compare(a.term, b.term) }

// move is that of a shard.
type move struct {
	shard
	from, to string
}

// readers is how many shards are read at once.
const readers = 128

// survey reads the whole and all of its shards, or returns an error.
func (w whole) survey(ctx context.Context) (spread, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	states := make([]contract.State, w.shards)
	var reading sync.WaitGroup
	for first := range min(readers, w.shards) {
		reading.Go(func() {
			for n := first; n < w.shards && ctx.Err() == nil; n += readers {
				var err error
				if states[n], err = w.store.Read(ctx, contract.Candidate{Key: Key(w.config.RedisKeyName, n)}); err != nil {
					fail(err)
				}
			}
		})
	}
	reading.Wait()
	roll, err := w.roll(ctx)
	seen := spread{roll: roll, led: map[string][]shard{}}
	for n, state := range states {
		seen.add(Key(w.config.RedisKeyName, n), state)
	}
	for _, shards := range seen.led {
		slices.SortFunc(shards, byTerm)
	}
	return seen, cmp.Or(context.Cause(ctx), err)
}

func (s *spread) add(key string, state contract.State) {
	switch {
	case state.Heir != "":
		s.led[state.Heir] = append(s.led[state.Heir], shard{key: key})
	case state.Asked != nil && state.Asked.To != "":
		s.led[state.Asked.To] = append(s.led[state.Asked.To], shard{key: key})
	case state.Leader != nil && state.Pause != nil: // nobody could succeed it
		s.led[state.Leader.InstanceID] = append(s.led[state.Leader.InstanceID], shard{key: key})
	case state.Leader != nil && state.Asked == nil:
		s.led[state.Leader.InstanceID] = append(s.led[state.Leader.InstanceID], shard{key, state.Term})
	case state.Pause == nil: // a pause may last: somebody has asked for it, or the shard fails everywhere
		s.vacant++
	}
}

// roll is who takes part: see contract.Sharded.
type roll struct {
	members []string // the balancer among them
	called  []string
}

func (w whole) roll(ctx context.Context) (r roll, err error) {
	state, err := w.store.Read(ctx, contract.Candidate{Key: w.config.RedisKeyName})
	if state.Sharded != nil {
		r = roll{slices.Clone(state.Sharded.Members), slices.Clone(state.Sharded.Called)}
	}
	if state.Leader != nil {
		r.members, r.called = append(without(r.members, state.Leader.InstanceID), state.Leader.InstanceID), without(r.called, state.Leader.InstanceID)
	}
	return r, err
}

func without(ids []string, id string) []string {
	return slices.DeleteFunc(ids, func(other string) bool { return other == id })
}

func (w whole) strikeOff(ctx context.Context, id string) {
	_, _ = w.store.Steer(ctx, w.config.RedisKeyName, contract.Order{Kind: contract.OrderStrikeOff, Member: id}) // else the next roll call does
}

// isSettled reports whether no shard is about to get a leader whom nobody knows yet. Who leads and is no member
// stops, or has died.
func (s spread) isSettled() bool {
	for leader := range s.led {
		if !slices.Contains(s.members, leader) {
			return false
		}
	}
	return s.vacant == 0
}

// leaveOut has failing shards count for nobody. Each goes from one instance to the next, and others would be moved to make
// up for that, without an end. It looks at the youngest terms only: theirs don't get old.
func (s spread) leaveOut(isFailing func(shard) bool) {
	for leader, shards := range s.led {
		for len(shards) > 0 && isFailing(shards[len(shards)-1]) {
			shards = shards[:len(shards)-1]
		}
		s.led[leader] = shards
	}
}

// pin has some shards stay where they are.
func (s spread) pin(stays map[shard]bool) {
	for _, shards := range s.led {
		for i, one := range shards {
			if stays[one] {
				shards[i].term = 0
			}
		}
		slices.SortFunc(shards, byTerm)
	}
}

// byShards compares instances.
func (s spread) byShards(a, b string) int { return len(s.led[a]) - len(s.led[b]) }

// moves are the fewest after which nobody leads more than one shard above one of the takers. They are of the
// youngest terms, whose work has least to lose; or of the oldest, to a taker that has lost what it got before.
func (s spread) moves(takers []string, hasLost func(taker string) bool) (moves []move) {
	s.led = maps.Clone(s.led)
	for leaders := slices.Sorted(maps.Keys(s.led)); len(leaders) > 0 && len(takers) > 0; {
		most, fewest := slices.MaxFunc(leaders, s.byShards), slices.MinFunc(takers, s.byShards)
		from := s.led[most]
		at := len(from) - 1
		if hasLost(fewest) {
			at = slices.IndexFunc(from, func(s shard) bool { return s.term != 0 })
		}
		if s.byShards(most, fewest) < 2 || at < 0 || from[at].term == 0 {
			break
		}
		moves = append(moves, move{from[at], most, fewest})
		s.led[fewest] = append([]shard{{key: from[at].key}}, s.led[fewest]...)
		s.led[most] = slices.Concat(from[:at], from[at+1:])
	}
	return moves
}

// heirsOf returns who is to lead each shard of a member that leaves.
func (s spread) heirsOf(leaver string) map[string]string {
	heirs, others := map[string]string{}, without(slices.Concat(s.members, s.called), leaver)
	for _, one := range s.led[leaver] {
		if len(others) > 0 {
			heir := slices.MinFunc(others, s.byShards)
			heirs[one.key], s.led[heir] = heir, append(s.led[heir], one)
		}
	}
	return heirs
}
