package postgresstore

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// Somebody may lock leader_events and leader_candidates for long, by VACUUM FULL, REINDEX or a migration (F43). That must
// not stop an election. PostgreSQL locks all tables of a statement before it executes any of it. So these two have
// statements of their own, and nobody waits for them for long.
const patience = 500 * time.Millisecond

// closed is what users are told then.
const closed = "leader_events or leader_candidates don't answer: somebody may have locked them, by VACUUM FULL, REINDEX or a migration. The history lacks what happens meanwhile"

var errLocked = errors.New("a table is locked")

// beside calls use, which needs those tables. If they are locked, that fails, and free is false. Where another statement
// has just taken long, it is the network or the server that is slow.
func beside(ctx context.Context, took time.Duration, use func(context.Context) error) (free bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, patience+4*took, errLocked)
	defer cancel()
	err = use(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errLocked) {
		return false, nil
	}
	return true, err
}

// attend writes that a candidate is there, and by which connection it is woken.
func (t *table) attend(ctx context.Context, key string, by register.Asker, listener string, crowd *int) error {
	return t.row(ctx, attend, []any{name(key), name(by.ID), by.Priority, listener, by.For.Microseconds()}, crowd)
}

// isNews reports whether anybody wants to know of a change.
func isNews(change register.Change) bool {
	return change.Vacant || len(change.Tell) > 0 || len(change.Events) > 0
}

// publish writes the events of a change that has taken so long, and tells those whom it concerns.
func (t *table) publish(ctx context.Context, key string, change register.Change, took time.Duration) (warning string, err error) {
	concerned := make([]string, 0, len(change.Tell)+2)
	for _, id := range change.Tell {
		concerned = append(concerned, name(id))
	}
	if change.Concerns("") {
		concerned = append(concerned, "") // the onlookers
	}
	events, eventsErr := json.Marshal(append([]register.Event{}, change.Events...))
	ids, idsErr := json.Marshal(concerned)
	if err := errors.Join(eventsErr, idsErr); err != nil {
		return "", err
	}
	free, err := beside(ctx, took, func(ctx context.Context) (err error) {
		for again := true; again; again = state(err) == serializationFailure {
			err = t.row(ctx, publish, []any{name(key), string(events), string(ids), change.Vacant}, new(int), new(string))
		}
		return err
	})
	if free && (err == nil || state(err) != "") { // PostgreSQL refuses it
		return "", err
	}
	if change.Vacant {
		concerned = append(concerned, everybody)
	}
	for _, id := range concerned {
		_ = t.execute(ctx, notify, name(key)+"\n"+id) // else they notice it at their RetryInterval
	}
	return closed, nil
}

// Books is as register.Bookkeeper says.
func (t *table) Books(ctx context.Context, key string, events int) ([]contract.Presence, []register.Event, error) {
	var candidates, history []byte
	err := t.turns.Do(ctx, false, func(ctx context.Context) error {
		free, err := beside(ctx, patience, func(ctx context.Context) error {
			return t.row(ctx, books, []any{name(key), events}, &candidates, &history)
		})
		if !free {
			return errors.New(closed)
		}
		return err
	})
	if err != nil {
		return nil, nil, explain(err)
	}
	var present []contract.Presence
	var noted []struct {
		At    time.Time
		Event json.RawMessage
	}
	if err := errors.Join(json.Unmarshal(candidates, &present), json.Unmarshal(history, &noted)); err != nil {
		return nil, nil, explain(err)
	}
	for i, candidate := range present {
		present[i].ID = named(candidate.ID)
	}
	var happened []register.Event
	for _, note := range noted {
		var event register.Event
		if json.Unmarshal(note.Event, &event) == nil {
			event.At = note.At
			happened = append(happened, event)
		}
	}
	return present, happened, nil
}
