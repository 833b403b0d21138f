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

// tables implements [register.Register] and its optional interfaces on the MySQL tables.
type tables struct {
	executor
	limiter  sqlpool.Limiter
	presence sqlpool.Presence
	watches
	writers sync.Map // maps each election to its writer; see trackWriter
}

var (
	_ register.Register   = (*tables)(nil)
	_ register.Watcher    = (*tables)(nil)
	_ register.Bookkeeper = (*tables)(nil)
	_ register.Lister     = (*tables)(nil)
	_ register.Pager      = (*tables)(nil)
)

// missing is the version of an election that has no record.
const missing = "none"

// Load implements [register.Register] with a single SELECT. When a candidate calls Load, its entry
// in the member list is also refreshed periodically.
func (t *tables) Load(ctx context.Context, key string, by register.Asker) (entry register.Entry, err error) {
	err = t.limiter.Do(ctx, by.Urgent, func(ctx context.Context) (err error) {
		entry, err = t.loadFor(ctx, key, by)
		return err
	})
	return entry, explain(err)
}

// loadFor does the work of Load. The caller must hold a slot of the limiter.
func (t *tables) loadFor(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	entry, marked, err := t.load(ctx, key)
	if err == nil && !marked && by.ID != "" {
		_, serverID, _ := strings.Cut(entry.Version, "/")
		_, insertErr := t.execute(ctx, addRecord, "", "")
		_, err = t.execute(ctx, writeMarker, serverID, serverID, serverID)
		err = errors.Join(insertErr, err)
		if err == nil {
			entry, _, err = t.load(ctx, key)
		}
	}
	if err == nil && by.ID != "" {
		var warning string
		entry.Candidates, warning = t.addMember(ctx, key, by)
		entry.Warning = cmp.Or(entry.Warning, warning)
	}
	return entry, err
}

// load reads the entry for key. It also reports whether this server wrote the marker, a special row
// that is used to detect data loss (see writeMarker).
func (t *tables) load(ctx context.Context, key string) (e register.Entry, marked bool, err error) {
	var serverID, version, text, recordServer, markerServer sql.NullString
	var now int64
	var stamped, markerStamp sql.NullInt64
	var isPrimary, autocommit bool
	err = t.queryRow(ctx, load, []any{key}, &serverID, &now, &isPrimary, &autocommit, &version, &text, &stamped, &recordServer, &markerStamp, &markerServer)
	switch {
	case err != nil:
		return e, false, err
	case !isPrimary:
		t.leaveReplica(ctx)
		return e, false, errkind.ErrReadOnly
	case !autocommit:
		return e, false, errNoAutocommit
	case !serverID.Valid:
		return e, false, t.explainMissingID(ctx)
	}
	if err := cmp.Or(t.normalizeID(ctx, &markerServer, serverID.String), t.normalizeID(ctx, &recordServer, serverID.String)); err != nil {
		return e, false, err
	}
	marked = markerServer == serverID
	e.Version, e.Now, e.Age = missing+"/"+serverID.String, time.UnixMicro(now), -1
	// The marker proves nothing about a record that was stamped after the marker. Such a record may
	// have been replicated from another server, which may have a newer record.
	if marked && stamped.Int64 <= markerStamp.Int64 {
		e.Memory = microseconds(max(0, now-markerStamp.Int64))
	}
	if !version.Valid {
		return e, marked, nil
	}
	e.Version = version.String + "/" + serverID.String
	if stamped.Valid {
		e.Age = microseconds(now - stamped.Int64)
	}
	if err := register.Unmarshal([]byte(text.String), &e.Record); err != nil {
		return e, false, &contract.ConfigurationError{
			Problem: fmt.Sprintf("mysql: row %q of table leader_elections does not contain a valid election record", key),
			Remedy:  "find out what wrote the row, then delete it", Err: err,
		}
	}
	if recordServer == serverID {
		e.Memory, e.Source = register.Forever, e.Term // heartbeats in this term need not update leader_terms
	}
	e.Warning = t.trackWriter(key, recordServer.String)
	return e, marked, nil
}

func microseconds(n int64) time.Duration { return time.Duration(n) * time.Microsecond }

// Swap implements [register.Register]. A heartbeat is a single-row UPDATE.
func (t *tables) Swap(ctx context.Context, key string, change register.Change) (now register.Entry, swapped bool, err error) {
	swapped, err = t.limiter.Swap(ctx, func(ctx context.Context) (swapped bool, err error) {
		now, swapped, err = t.write(ctx, key, change)
		return swapped, err
	})
	return now, swapped, explain(err)
}

// write does the work of Swap. The caller must hold a slot of the limiter.
func (t *tables) write(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	now, swapped, err := t.swap(ctx, key, change)
	if err == nil && !swapped && now.Version == change.Version { // the election's rows do not exist yet
		version, _, _ := strings.Cut(change.Version, "/")
		_, insertErr := t.execute(ctx, addRecord, key, version)
		_, err = t.execute(ctx, addTerm, key)
		err = errors.Join(insertErr, err)
		if err == nil {
			now, swapped, err = t.swap(ctx, key, change)
		}
	}
	switch {
	case err != nil || !swapped:
		return now, false, err
	case change.Forgets:
		return now, true, t.forget(ctx, key)
	}
	now.Warning = t.recordEvents(ctx, key, change.Events)
	return now, true, nil
}

func (t *tables) swap(ctx context.Context, key string, change register.Change) (now register.Entry, swapped bool, err error) {
	record, err := register.Marshal(change.Record)
	if err != nil {
		return now, false, fmt.Errorf("election %q: %w", key, err)
	}
	version, serverID, _ := strings.Cut(change.Version, "/")
	next := rand.Text()
	notify := len(change.Tell) > 0 || change.Vacant || len(change.Events) > 0
	statement, values := update, []any{string(record), next, notify, change.Stamped, change.Stamped, serverID, key, version, serverID}
	switch {
	case change.Forgets && change.Keep == 0:
		statement, values = erase, values[len(values)-3:]
	case change.Leads && change.Source != change.Term:
		// Also update leader_terms. Later heartbeats can skip this, because leader_terms keeps the
		// term unless the server loses the election's rows in both tables.
		statement, values = updateWithTerm, append([]any{change.Term}, values...)
	}
	// This change starts a term, or confirms a term on this server for the first time. Invalidate
	// the replicas' copies before the write, because the client could crash immediately after it.
	if change.Stamped && change.Source != change.Term {
		// A single statement for both rows would hold the lock on the marker while waiting for the
		// election's row, and so block every other election.
		_, err = t.execute(ctx, invalidateOnReplicas, next, "", serverID)
		if err == nil {
			_, err = t.execute(ctx, invalidateOnReplicas, next, key, serverID)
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
		// The insert ID carries the server's time. If a proxy or driver drops it, the load below
		// reads the time instead.
		written, idErr := result.LastInsertId()
		swapped = rows > 0
		if swapped && change.Stamped && idErr == nil && written > 0 {
			return register.Entry{
				Record: change.Record, Version: next + "/" + serverID, Memory: register.Forever, Now: time.UnixMicro(written), Source: change.Term,
			}, true, nil
		}
	}
	now, _, loadErr := t.load(ctx, key)
	// If the version is unchanged after a lock timeout, the lock was not held by a competing
	// candidate, so report the error.
	if loadErr == nil && errorNumber(err) == lockTimeout && now.Version == change.Version {
		return now, false, err
	}
	return now, swapped, loadErr
}
