package mysqlstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// Somebody may lock leader_candidates and leader_events for long, by ALTER TABLE or a backup. That must not stop an
// election, so nobody waits for them for longer than patience.
const patience = time.Second

// closed is a warning to an operator.
func closed(err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("leader_events or leader_candidates can't be written, so that the history lacks what happens meanwhile: %v", explain(err))
}

// attend writes that a candidate is there, and returns how many are.
func (t *tables) attend(ctx context.Context, key string, by register.Asker) (crowd int, warning string) {
	crowd, _ = t.present.Attend(key, by, func() (crowd int, _ error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		_, failed := t.execute(ctx, attend, key, by.ID, by.Priority, by.For.Microseconds(), by.Priority, by.For.Microseconds())
		_, err := t.execute(ctx, absent, key)
		warning = closed(errors.Join(failed, err, t.row(ctx, count, []any{key}, &crowd)))
		return crowd, nil
	})
	return crowd, warning
}

// leave takes a candidate out of the book.
func (t *tables) leave(ctx context.Context, key, id string) {
	t.present.Forget(key, id)
	t.writers.Delete(key)
	if t.isPrimary(ctx) {
		_, _ = t.execute(ctx, leave, key, id)
	}
}

// isPrimary is asked before a write to the books that follows no load. An administrator may add or delete a row at a
// replica, which stops when the primary does the same. The write can't ask itself: a replica may execute it anew.
func (t *tables) isPrimary(ctx context.Context) (is bool) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return t.row(ctx, "SELECT "+primary, nil, &is) == nil && is
}

// note writes events, and now and then deletes what nobody needs any more.
func (t *tables) note(ctx context.Context, key string, happened []register.Event) (warning string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, event := range happened {
		text, err := register.Marshal(event)
		if err != nil {
			return closed(err)
		}
		result, err := t.execute(ctx, note, key, string(text))
		if err != nil {
			return closed(err)
		}
		if number, _ := result.LastInsertId(); number%100 == 0 {
			if _, err := t.execute(ctx, old, key, key); err != nil {
				return closed(err)
			}
		}
	}
	return ""
}

// forget deletes what the books say of an election.
func (t *tables) forget(ctx context.Context, key string) error {
	t.writers.Delete(key)
	_, failed := t.execute(ctx, forgetEvents, key)
	_, err := t.execute(ctx, forgetCandidates, key)
	return errors.Join(failed, err)
}

// Books is as register.Bookkeeper says.
func (t *tables) Books(ctx context.Context, key string, most int) (present []contract.Presence, happened []register.Event, err error) {
	err = t.turns.Do(ctx, false, func(ctx context.Context) (err error) {
		present, happened, err = t.books(ctx, key, most)
		return err
	})
	return present, happened, explain(err)
}

func (t *tables) books(ctx context.Context, key string, most int) (present []contract.Presence, happened []register.Event, err error) {
	var candidate contract.Presence
	var at int64
	err = t.rows(ctx, candidates, []any{key}, []any{&candidate.ID, &candidate.Priority, &at}, func() {
		candidate.Until = time.UnixMicro(at)
		present = append(present, candidate)
	})
	if err == nil {
		var text string
		err = t.rows(ctx, events, []any{key, most}, []any{&at, &text}, func() {
			var event register.Event
			if json.Unmarshal([]byte(text), &event) == nil { // else no election has written it
				event.At = time.UnixMicro(at)
				happened = append(happened, event)
			}
		})
	}
	return present, happened, err
}
