package mysqlstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// tables are a register.Register, and its Watcher, Bookkeeper and Lister.
type tables struct {
	place
	turns   sqlpool.Turns
	present sqlpool.Presence
	watches
	writers sync.Map // the writer of each election: see vouched
}

var (
	_ register.Register   = (*tables)(nil)
	_ register.Watcher    = (*tables)(nil)
	_ register.Bookkeeper = (*tables)(nil)
	_ register.Lister     = (*tables)(nil)
	_ register.Pager      = (*tables)(nil)
)

// missing is the version of an election without a record.
const missing = "none"

// Load is as register.Register says. It is one SELECT. Now and then, a candidate that asks also writes that it
// is there.
func (t *tables) Load(ctx context.Context, key string, by register.Asker) (entry register.Entry, err error) {
	err = t.turns.Do(ctx, by.Urgent, func(ctx context.Context) (err error) {
		entry, err = t.loadFor(ctx, key, by)
		return err
	})
	return entry, explain(err)
}

// loadFor is Load within its turn.
func (t *tables) loadFor(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	entry, marked, err := t.load(ctx, key)
	if err == nil && !marked && by.ID != "" {
		_, here, _ := strings.Cut(entry.Version, "/")
		_, failed := t.execute(ctx, addRecord, "", "")
		_, err = t.execute(ctx, mark, here, here, here)
		if err = errors.Join(failed, err); err == nil {
			entry, _, err = t.load(ctx, key)
		}
	}
	if err == nil && by.ID != "" {
		var warning string
		entry.Candidates, warning = t.attend(ctx, key, by)
		entry.Warning = cmp.Or(entry.Warning, warning)
	}
	return entry, err
}

// load also returns whether this server has its mark.
func (t *tables) load(ctx context.Context, key string) (e register.Entry, marked bool, err error) {
	var here, version, text, vouches, marks sql.NullString
	var now int64
	var stamped, since sql.NullInt64
	var isPrimary, commits bool
	err = t.row(ctx, load, []any{key}, &here, &now, &isPrimary, &commits, &version, &text, &stamped, &vouches, &since, &marks)
	switch {
	case err != nil:
		return e, false, err
	case !isPrimary:
		t.leaveReplica(ctx)
		return e, false, errkind.ErrReadOnly
	case !commits:
		return e, false, errNoAutocommit
	case !here.Valid:
		return e, false, t.nameless(ctx)
	}
	if err := cmp.Or(t.recognize(ctx, &marks, here.String), t.recognize(ctx, &vouches, here.String)); err != nil {
		return e, false, err
	}
	marked = marks == here
	e.Version, e.Now, e.Age = missing+"/"+here.String, time.UnixMicro(now), -1
	// A record that another server has written since may be an older one, which replication has brought.
	if marked && stamped.Int64 <= since.Int64 {
		e.Memory = microseconds(max(0, now-since.Int64))
	}
	if !version.Valid {
		return e, marked, nil
	}
	e.Version = version.String + "/" + here.String
	if stamped.Valid {
		e.Age = microseconds(now - stamped.Int64)
	}
	if err := register.Unmarshal([]byte(text.String), &e.Record); err != nil {
		return e, false, &contract.ConfigurationError{
			Problem: fmt.Sprintf("mysql: the row %q of the table leader_elections does not hold the record of an election", key),
			Remedy:  "see who has written there, and delete the row", Err: err,
		}
	}
	if vouches == here {
		e.Memory, e.Source = register.Forever, e.Term // its heartbeats need nothing but the record
	}
	e.Warning = t.vouched(key, vouches.String)
	return e, marked, nil
}

func microseconds(n int64) time.Duration { return time.Duration(n) * time.Microsecond }

// Swap is as register.Register says. A heartbeat is one UPDATE of one row.
func (t *tables) Swap(ctx context.Context, key string, change register.Change) (now register.Entry, swapped bool, err error) {
	swapped, err = t.turns.Swap(ctx, func(ctx context.Context) (swapped bool, err error) {
		now, swapped, err = t.write(ctx, key, change)
		return swapped, err
	})
	return now, swapped, explain(err)
}

// write is Swap within its turn.
func (t *tables) write(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	now, swapped, err := t.swap(ctx, key, change)
	if err == nil && !swapped && now.Version == change.Version { // a row is missing
		version, _, _ := strings.Cut(change.Version, "/")
		_, failed := t.execute(ctx, addRecord, key, version)
		_, err = t.execute(ctx, addTerm, key)
		if err = errors.Join(failed, err); err == nil {
			now, swapped, err = t.swap(ctx, key, change)
		}
	}
	switch {
	case err != nil || !swapped:
		return now, false, err
	case change.Forgets:
		return now, true, t.forget(ctx, key)
	}
	now.Warning = t.note(ctx, key, change.Events)
	return now, true, nil
}

func (t *tables) swap(ctx context.Context, key string, change register.Change) (now register.Entry, swapped bool, err error) {
	record, err := register.Marshal(change.Record)
	if err != nil {
		return now, false, fmt.Errorf("election %q: %w", key, err)
	}
	version, here, _ := strings.Cut(change.Version, "/")
	next := rand.Text()
	isNews := len(change.Tell) > 0 || change.Vacant || len(change.Events) > 0
	statement, values := update, []any{string(record), next, isNews, change.Stamped, change.Stamped, here, key, version, here}
	switch {
	case change.Forgets && change.Keep == 0:
		statement, values = erase, values[len(values)-3:]
	case change.Leads && change.Source != change.Term: // else leader_terms has it, or the server has lost both
		statement, values = elect, append([]any{change.Term}, values...)
	}
	// A term begins, or this server takes one over. Replicas hear of it before, since the client may die after.
	if change.Stamped && change.Source != change.Term {
		// One statement for both rows would hold the lock on the mark while it waits for the
		// election's row, and so block every other election.
		if _, err = t.execute(ctx, disown, next, "", here); err == nil {
			_, err = t.execute(ctx, disown, next, key, here)
		}
	}
	var result sql.Result
	if err == nil {
		result, err = t.execute(ctx, statement, values...)
	}
	if err != nil && !isRolledBack(err) {
		return now, false, err
	}
	if err == nil {
		rows, rowsErr := result.RowsAffected()
		if rowsErr != nil {
			return now, false, rowsErr
		}
		// The insert ID carries the server's time. If a proxy or a driver drops it, load reads the time.
		written, idErr := result.LastInsertId()
		if swapped = rows > 0; swapped && change.Stamped && idErr == nil && written > 0 {
			return register.Entry{
				Record: change.Record, Version: next + "/" + here, Memory: register.Forever, Now: time.UnixMicro(written), Source: change.Term,
			}, true, nil
		}
	}
	now, _, failed := t.load(ctx, key)
	if failed == nil && number(err) == lockTimeout && now.Version == change.Version { // it was no other candidate
		return now, false, err
	}
	return now, swapped, failed
}
