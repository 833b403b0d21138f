package postgresstore

import (
	"context"

	"example.com/leaderelection/register"
)

// A member identifies a candidate in an election's member list (the table leader_candidates), with
// the values to store for it. It is the argument of a request to add, remove or look up that
// candidate.
//
// Concurrent requests of one kind are batched into a single statement. They all fail with errLocked
// if the table or any of their rows stays locked, because an INSERT cannot skip a locked row.
type member struct {
	Key, ID  string
	Priority int
	Listener string // the name of the connection on which the candidate receives notifications
	Micros   int64  // how long the entry lasts
	IsWatch  bool   // the call comes from a watch instead of a bid
}

func newMember(key string, by register.Requester, listener string) member {
	return member{Key: encodeName(key), ID: encodeName(by.ID), Priority: by.Priority, Listener: listener, Micros: by.For.Microseconds()}
}

// sendJoins adds or refreshes members, and counts the candidates of their elections.
func (t *table) sendJoins(ctx context.Context, members []member, counts []int) error {
	return queryMembers(ctx, t, upsertCandidates, members, counts, func(count *int) []any { return []any{count, new(string)} })
}

func (t *table) sendLeaves(ctx context.Context, members []member, out []none) error {
	return queryMembers(ctx, t, deleteCandidates, members, out, func(*none) []any { return []any{new(string)} })
}

// sendListening finds out which members receive notifications.
func (t *table) sendListening(ctx context.Context, members []member, out []bool) error {
	return queryMembers(ctx, t, selectListening, members, out, func(isListening *bool) []any { return []any{isListening} })
}

func queryMembers[Out any](ctx context.Context, t *table, statement string, members []member, out []Out, columns func(*Out) []any) error {
	return withAuxTimeout(ctx, t.latencyFor(len(members)), func(ctx context.Context) error {
		return queryCalls(ctx, t, statement, members, out, columns)
	})
}
