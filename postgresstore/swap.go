package postgresstore

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// A write is a request to update or insert one election's record. Concurrent writes are batched
// into a single statement.
type write struct {
	Key, Version, Record string
	Stamped              bool
	Term                 int64
}

// Swap implements [register.Register]. A heartbeat is a single UPDATE, which concurrent heartbeats share.
func (t *table) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	record, err := register.Marshal(change.Record)
	if err != nil {
		return register.Entry{}, false, fmt.Errorf("postgres: election %q: %w", key, err)
	}
	version, _, _ := strings.Cut(change.Version, " ")
	w := write{Key: encodeName(key), Version: version, Record: string(record), Stamped: change.Stamped, Term: change.Term}
	if change.Forgets && change.Keep == 0 && t.erase(ctx, w.Key, w.Version) {
		now, err := t.Load(ctx, key, register.Requester{})
		return now, true, err
	}

	now, swapped, err := t.swapper.Swap(ctx, key, change, func(mode sqlpool.LockMode) (register.Entry, bool, error) {
		return t.tryWrite(ctx, statementFor(change), w, mode)
	})
	if !swapped {
		if err == nil && now.Version == change.Version && t.schema.Load().tentative {
			err = errSchemaChanged // the write and the load used connections with different search paths
		}
		return now, false, explain(err)
	}

	now.Record = change.Record
	now.Version = withTerm(now)
	t.followServer(serverOf(now.Version))
	if needsPublishing(change) {
		now.Warning, err = t.publish(ctx, key, change)
	}
	if err == nil && change.Forgets {
		err = t.execute(ctx, eraseAux, w.Key)
	}
	return now, err == nil, explain(err)
}

// statementFor returns the statement that writes a change.
func statementFor(change register.Change) string {
	version, term, _ := strings.Cut(change.Version, " ")
	isAbsent := strings.HasPrefix(version, "/")
	isHeartbeat := change.Stamped && term == fmt.Sprint(change.Term) && !needsPublishing(change)
	switch {
	case isAbsent && change.Leads:
		return insertAndLead
	case isAbsent:
		return insert
	case change.Leads && !isHeartbeat:
		return updateAndLead
	default:
		return update
	}
}

// tryWrite tries once to write the record, and returns the entry as it is afterward; see
// [sqlpool.Attempt]. After a successful write, the returned entry has no Record, which the caller
// must fill in.
func (t *table) tryWrite(ctx context.Context, statement string, w write, mode sqlpool.LockMode) (_ register.Entry, written bool, err error) {
	results := make([]writeResult, 1)
	if mode == sqlpool.WaitForLock {
		err = t.sendWrites(ctx, strings.ReplaceAll(statement, skipLocked, ""), []write{w}, results)
	} else {
		results[0], err = t.writes[statement].Try(ctx, w)
	}
	if err != nil {
		return register.Entry{}, false, err
	}
	if results[0].isWritten() {
		return results[0].entry(), true, nil
	}
	// Read the current entry with a new statement, because the write saw only the snapshot from when
	// it started.
	now, err := t.loadFor(ctx, decodeName(w.Key), register.Requester{})
	return now, false, err
}

func (t *table) sendWrites(ctx context.Context, statement string, writes []write, results []writeResult) error {
	start := time.Now()
	err := queryCalls(ctx, t, statement, writes, results, (*writeResult).columns)
	if sqlState(err) == serializationFailure {
		clear(results) // the commit can fail after the rows have been returned
		return nil
	}
	if err != nil {
		return err
	}
	t.latency.Store(int64(time.Since(start)))
	// If the statement was canceled, PostgreSQL may have stopped waiting for a synchronous replica
	// without reporting an error.
	return ctx.Err()
}

// erase deletes the election if its version is unchanged, and reports whether it did.
func (t *table) erase(ctx context.Context, key, version string) bool {
	var deleted int
	err := t.queryRow(ctx, erase, []any{key, version}, &deleted)
	return err == nil && deleted > 0
}

// writeResult holds the columns that a write returns.
type writeResult struct {
	version   string
	age       int64
	confirmed bool
	now       time.Time
}

func (r *writeResult) columns() []any {
	return []any{&r.version, &r.age, &r.confirmed, &r.now, new(any)}
}

func (r writeResult) isWritten() bool { return r.version != "" }

func (r writeResult) entry() register.Entry {
	e := register.Entry{Version: r.version, Age: microseconds(r.age), Now: r.now}
	if r.confirmed {
		e.Memory = register.Forever
	}
	return e
}
