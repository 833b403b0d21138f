package postgresstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// table is a register.Register, and its Watcher and Bookkeeper.
type table struct {
	listener
	given *string               // by WithSchema
	found atomic.Pointer[place] // nil until then

	database atomic.Value // its name, as the last load was told it

	readOnly       readOnlyPrimary
	present        sqlpool.Presence
	turns          sqlpool.Turns
	heartbeats     heartbeats
	heartbeatTurns sqlpool.Turns // separate, so that heartbeats never wait for bids
}

var (
	_ register.Register    = (*table)(nil)
	_ register.Watcher     = (*table)(nil)
	_ register.DeafWatcher = (*table)(nil)
	_ register.Bookkeeper  = (*table)(nil)
	_ register.Lister      = (*table)(nil)
	_ register.Pager       = (*table)(nil)
)

// Load is as register.Register says. It is one SELECT. Now and then, a candidate that asks also
// writes that it is there.
func (t *table) Load(ctx context.Context, key string, by register.Asker) (entry register.Entry, err error) {
	err = t.turns.Do(ctx, by.Urgent, func(ctx context.Context) (err error) {
		isBid := by.ID != ""
		if err := t.readOnly.recentRefusal(); isBid && err != nil {
			return err
		}
		if entry, err = t.loadFor(ctx, key, by); isBid && ctx.Err() == nil {
			t.readOnly.record(err)
		}
		return err
	})
	return entry, explain(err)
}

// loadFor is Load within its turn.
func (t *table) loadFor(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	began := time.Now()
	entry, marked, err := t.load(ctx, key)
	if err != nil {
		t.excuse()
	}
	listener, warning := t.wakes(subject(key, by.ID))
	if err == nil && !marked && by.ID != "" {
		if err = t.execute(ctx, mark); err == nil {
			entry, _, err = t.load(ctx, key)
		}
	}
	if err == nil && by.ID != "" {
		entry.Candidates, err = t.present.Attend(key, by, func() (crowd int, err error) {
			free, err := beside(ctx, time.Since(began), func(ctx context.Context) error { return t.attend(ctx, key, by, listener, &crowd) })
			if !free {
				warning = closed
			}
			return crowd, err
		})
	}
	entry.Warning = warning
	if p := t.found.Load(); p != nil && p.warning != "" {
		entry.Warning = p.warning
	}
	t.leaveAfter(ctx, err)
	return entry, err
}

// load also returns whether there is a mark.
func (t *table) load(ctx context.Context, key string) (e register.Entry, marked bool, err error) {
	var text, database string
	var age int64
	var knows, isReplica, isReadOnly bool
	var memory sql.NullInt64
	err = t.row(ctx, load, []any{name(key)}, &e.Version, &text, &age, &knows, &memory, &e.Now, &isReplica, &isReadOnly, &database)
	if err == nil && isReplica {
		err = errReplica
	}
	if _, schema, isElsewhere := strings.Cut(e.Version, leadsTo); err == nil && isElsewhere {
		err = t.move(schema, e.Now)
	}
	if err != nil {
		return e, false, err
	}
	if isReadOnly { // the entry is returned all the same, so that the server can be inspected
		t.leaveReadOnly(ctx, false)
	}
	t.follow(serverOf(e.Version))
	t.database.Store(database)
	e.Age, e.Memory = microseconds(age), microseconds(memory.Int64)
	if knows {
		e.Memory = register.Forever
	}
	if err := register.Unmarshal([]byte(text), &e.Record); err != nil {
		return e, false, &contract.ConfigurationError{
			Problem: fmt.Sprintf("the row %q of the table leader_elections does not hold the record of an election", name(key)),
			Remedy:  "see who has written there, and delete the row", Err: err,
		}
	}
	e.Version = withTerm(e)
	return e, memory.Valid, nil
}

// withTerm adds the record's term to its version. A heartbeat in the same term needs only leader_elections:
// leader_terms knows that term already, unless the server has lost both.
func withTerm(e register.Entry) string { return fmt.Sprint(e.Version, " ", e.Term) }

// serverOf returns the identity of the server that a version comes from.
func serverOf(version string) string {
	version, _, _ = strings.Cut(version, " ")
	return version[strings.LastIndexByte(version, '/')+1:]
}

func microseconds(n int64) time.Duration { return time.Duration(n) * time.Microsecond }

// Swap is as register.Register says. A heartbeat is one UPDATE of one row, or of many elections'.
func (t *table) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	text, err := register.Marshal(change.Record)
	if err != nil {
		return register.Entry{}, false, fmt.Errorf("postgres: election %q: %w", key, err)
	}
	version, term, _ := strings.Cut(change.Version, " ")
	if change.Forgets && change.Keep == 0 && t.erase(ctx, name(key), version) {
		now, err := t.Load(ctx, key, register.Asker{})
		return now, true, err
	}
	var now register.Entry
	if change.Stamped && change.Leads && !isFirst(version) && term == fmt.Sprint(change.Term) && !isNews(change) { // a heartbeat
		now, err = t.beat(ctx, name(key), version, string(text))
	} else {
		now, err = t.write(ctx, key, change, version, string(text))
	}
	if isConflict(err) {
		// Not in the same statement: that sees what was there when it began.
		now, err = t.Load(ctx, key, register.Asker{Urgent: true})
		if err == nil && now.Version == change.Version && t.found.Load().doubtful {
			err = explain(errMoved) // the next connection hasn't been
		}
		return now, false, err
	}
	now.Record = change.Record
	now.Version = withTerm(now)
	t.leaveAfter(ctx, err)
	if err == nil {
		t.follow(serverOf(now.Version))
	}
	if err == nil && change.Forgets {
		err = t.execute(ctx, eraseRest, name(key))
	}
	return now, err == nil, explain(err)
}

// isConflict reports whether a write has failed because the record has another version.
func isConflict(err error) bool {
	return errors.Is(err, sql.ErrNoRows) || state(err) == serializationFailure
}

// isFirst reports whether a version says that there is no record.
func isFirst(version string) bool { return strings.HasPrefix(version, "/") }

// write writes a change, and has those told whom it concerns.
func (t *table) write(ctx context.Context, key string, change register.Change, version, record string) (now register.Entry, err error) {
	statement, args := update, []any{name(key), version, record, change.Stamped}
	if isFirst(version) {
		statement = insert
	}
	if change.Leads {
		statement, args = lead+statement+termed, append(args, change.Term)
	}
	swapped, err := t.turns.Swap(ctx, func(ctx context.Context) (_ bool, err error) {
		began := time.Now()
		if now, err = t.swap(ctx, statement, args...); err == nil && isNews(change) {
			now.Warning, err = t.publish(ctx, key, change, time.Since(began))
		}
		if isConflict(err) {
			return false, nil
		}
		return err == nil, err
	})
	if err == nil && !swapped {
		err = sql.ErrNoRows
	}
	return now, err
}

// erase reports whether it has deleted the election.
func (t *table) erase(ctx context.Context, key, version string) bool {
	var gone int
	err := t.row(ctx, erase, []any{key, version}, &gone)
	return err == nil && gone > 0
}

func (t *table) swap(ctx context.Context, statement string, args ...any) (register.Entry, error) {
	var written returned
	err := t.row(ctx, statement, args, written.into()...)
	if err == nil {
		err = ctx.Err() // PostgreSQL may then have given up waiting for a replica, and says no word of it
	}
	return written.entry(), err
}

// returned is what a written row returns.
type returned struct {
	version string
	age     int64
	knows   bool
	now     time.Time
}

func (r *returned) into() []any { return []any{&r.version, &r.age, &r.knows, &r.now, new(any)} }

func (r *returned) entry() register.Entry {
	e := register.Entry{Version: r.version, Age: microseconds(r.age), Now: r.now}
	if r.knows {
		e.Memory = register.Forever
	}
	return e
}

// name is what stands for a name in the tables: itself, or quoted where text can't hold it.
func name(of string) string {
	if isText(of) && !strings.HasPrefix(of, `"`) {
		return of
	}
	return strconv.Quote(of)
}

// isText reports whether PostgreSQL can store a text.
func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// named is the name that stands for it.
func named(stored string) string {
	if of, err := strconv.Unquote(stored); err == nil && name(of) == stored {
		return of
	}
	return stored
}
