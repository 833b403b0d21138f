package postgresstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// auxTimeout limits the wait for the auxiliary tables, leader_events and leader_candidates. VACUUM
// FULL, REINDEX or a migration can lock them for a long time, and that must not block an election
// (F43 in docs/design/failures.md). PostgreSQL locks every table that a statement names before
// executing any of it, so these two tables are accessed in separate statements with a short
// timeout.
const auxTimeout = 500 * time.Millisecond

// lockedWarning is reported when a statement on the auxiliary tables times out.
const lockedWarning = "a statement on leader_events or leader_candidates timed out: the table may be locked by VACUUM FULL, REINDEX or a migration. Events are not recorded in the history until the lock is released"

var errLocked = fmt.Errorf("a table is locked: %w", context.DeadlineExceeded)

// withAuxTimeout calls fn, which accesses the auxiliary tables, with a short timeout. If fn times
// out, the tables are assumed to be locked, and withAuxTimeout returns errLocked. The timeout grows
// with latency, the expected duration of fn, so that a slow network or server is not mistaken for a
// lock.
func withAuxTimeout(ctx context.Context, latency time.Duration, fn func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, auxTimeout+4*latency, errLocked)
	defer cancel()
	err := fn(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errLocked) {
		return errLocked
	}
	return err
}

// latencyFor returns the expected duration of a statement with the given number of calls.
func (t *table) latencyFor(calls int) time.Duration {
	const perCall = 500 * time.Microsecond
	return time.Duration(t.latency.Load()) + time.Duration(calls)*perCall
}

// readAux calls read, which queries the auxiliary tables, and returns an error if they are locked.
// The read may be the first to need a connection, so a timeout indicates a lock only if the server
// responds to another statement.
func (t *table) readAux(ctx context.Context, read func(context.Context) error) error {
	err := withAuxTimeout(ctx, auxTimeout, read)
	if !errors.Is(err, errLocked) {
		return err
	}
	err = t.execute(ctx, "SELECT 1")
	if err != nil {
		return err
	}
	err = withAuxTimeout(ctx, 0, read) // connecting may have used up the first timeout
	if errors.Is(err, errLocked) {
		return errors.New(lockedWarning)
	}
	return err
}

// MembersAndHistory implements [register.Inspector]. It returns the member list and the most recent
// events.
func (t *table) MembersAndHistory(ctx context.Context, key string, events int) ([]contract.MemberEntry, []register.Event, error) {
	var candidates, history []byte
	err := t.limiter.Do(ctx, func(ctx context.Context) error {
		return t.readAux(ctx, func(ctx context.Context) error {
			return t.queryRow(ctx, selectMembersAndHistory, []any{encodeName(key), events}, &candidates, &history)
		})
	})
	if err != nil {
		return nil, nil, explain(err)
	}
	var members []contract.MemberEntry
	var rows []struct {
		At    time.Time
		Event json.RawMessage
	}
	if err := errors.Join(json.Unmarshal(candidates, &members), json.Unmarshal(history, &rows)); err != nil {
		return nil, nil, explain(err)
	}
	for i, candidate := range members {
		members[i].ID = decodeName(candidate.ID)
	}
	var result []register.Event
	for _, row := range rows {
		var event register.Event
		if json.Unmarshal(row.Event, &event) == nil {
			event.At = row.At
			result = append(result, event)
		}
	}
	return members, result, nil
}
