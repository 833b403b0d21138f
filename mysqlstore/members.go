package mysqlstore

import (
	"cmp"
	"context"
	"slices"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/register"
)

// A member identifies a candidate in an election's member list (the table leader_candidates), with
// the values to store for it. It is the argument of a request to add, remove or look up that
// candidate. Concurrent requests of one kind are batched into a single statement.
type member struct {
	key string
	register.Requester
	isWatch bool // the call comes from a watch instead of a bid; see upsertCandidates
}

func (m member) size() int { return len(m.key) + len(m.ID) }

// tableOf returns members as a derived table, in which the column i is the index in members.
func tableOf(members []member) fragment {
	return join(members, union, func(i int, m member) string {
		return interpolate(memberRow, i, m.key, m.ID, m.Priority, m.For.Microseconds(), m.isWatch)
	})
}

// inKeyOrder returns members in the order of the primary key. Locking their rows in that order
// prevents deadlocks.
func inKeyOrder(members []member) []member {
	return slices.SortedStableFunc(slices.Values(members), func(a, b member) int {
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.ID, b.ID))
	})
}

// addMember adds or refreshes a candidate in the member list, and returns the number of candidates.
func (t *tables) addMember(ctx context.Context, key string, by register.Requester) (count int, warning string) {
	count, _ = t.presence.Refresh(key, by, func() (int, error) {
		count, err := t.joins.TryTwice(ctx, member{key: key, Requester: by})
		warning = auxWarning(err)
		return count, ctx.Err() // a canceled call may not have been sent
	})
	return count, warning
}

// sendJoins adds or refreshes members, counts the candidates of their elections, and deletes the
// expired ones.
func (t *tables) sendJoins(ctx context.Context, members []member, counts []int) error {
	ctx, cancel := context.WithTimeout(ctx, auxTimeout)
	defer cancel()
	var withExpired []name
	var isPrimary bool
	var i, others, alive int
	err := t.queryRows(ctx, countOthers, []any{tableOf(members)}, []any{&isPrimary, &i, &others, &alive}, func() {
		counts[i] = 1 + alive
		if alive < others {
			withExpired = append(withExpired, name(members[i].key))
		}
	})
	if err != nil {
		return err
	}
	if !isPrimary { // see checkPrimary
		return errkind.ErrReadOnly
	}
	_, err = t.execute(ctx, upsertCandidates, tableOf(inKeyOrder(members)))
	if err == nil && len(withExpired) > 0 {
		_, err = t.execute(ctx, deleteExpired, listOf(withExpired, "?", comma))
	}
	return err
}

// Leave implements listing.Leaver. The end of a watch removes the candidate too, but a bid that
// is still in flight then can add it again.
func (t *tables) Leave(ctx context.Context, key, id string, _ []int) error {
	t.presence.Forget(key, id)
	_, err := t.leaves.Do(ctx, member{key: key, Requester: register.Requester{ID: id}})
	return explain(err)
}

func (t *tables) sendLeaves(ctx context.Context, members []member, _ []none) error {
	if err := t.checkPrimary(ctx); err != nil {
		return err
	}
	_, err := t.execute(ctx, deleteCandidates, tableOf(inKeyOrder(members)))
	return err
}

// sendPresences finds out which members are in the member list.
func (t *tables) sendPresences(ctx context.Context, members []member, isPresent []bool) error {
	var i int
	return t.queryRows(ctx, selectPresent, []any{tableOf(members)}, []any{&i}, func() { isPresent[i] = true })
}
