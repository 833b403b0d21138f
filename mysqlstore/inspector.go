package mysqlstore

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// auxTimeout limits the wait for the auxiliary tables, leader_candidates and leader_events. ALTER
// TABLE or a backup can lock them for a long time, and that must not block an election.
const auxTimeout = time.Second

// auxWarning returns the warning for a failed write to the auxiliary tables, or "" if err is nil.
func auxWarning(err error) string {
	const problem = "cannot write to leader_events or leader_candidates, so events are not being recorded in the history: "
	switch {
	case err == nil:
		return ""
	// The call is usually canceled before the server would report a lock.
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, sqlpool.ErrInterrupted):
		return problem + "the statement timed out; the table may be locked, or the server may be slow"
	default:
		return problem + explain(err).Error()
	}
}

// forget deletes an election's history and member list.
func (t *tables) forget(ctx context.Context, key string) error {
	t.writers.Delete(key)
	return t.limiter.Do(ctx, func(ctx context.Context) error {
		_, eventsErr := t.execute(ctx, forgetEvents, key)
		_, err := t.execute(ctx, forgetCandidates, key)
		return errors.Join(eventsErr, err)
	})
}

// MembersAndHistory implements [register.Inspector]. It returns the member list and the most recent
// events.
func (t *tables) MembersAndHistory(ctx context.Context, key string, limit int) (members []contract.MemberEntry, events []register.Event, err error) {
	err = t.limiter.Do(ctx, func(ctx context.Context) (err error) {
		members, events, err = t.loadMembersAndHistory(ctx, key, limit)
		return err
	})
	return members, events, explain(err)
}

func (t *tables) loadMembersAndHistory(ctx context.Context, key string, limit int) (members []contract.MemberEntry, events []register.Event, err error) {
	var candidate contract.MemberEntry
	var at int64
	err = t.queryRows(ctx, selectCandidates, []any{key}, []any{&candidate.ID, &candidate.Priority, &at}, func() {
		candidate.Until = time.UnixMicro(at)
		members = append(members, candidate)
	})
	if err == nil {
		var text string
		err = t.queryRows(ctx, selectEvents, []any{key, limit}, []any{&at, &text}, func() {
			var event register.Event
			if json.Unmarshal([]byte(text), &event) == nil { // skip rows that are not valid events
				event.At = time.UnixMicro(at)
				events = append(events, event)
			}
		})
	}
	return members, events, err
}
