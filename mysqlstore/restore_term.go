package mysqlstore

import (
	"context"
	"time"

	"example.com/leaderelection/fence"
	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// dumpHeadStart is how long restoreTerm waits before it adds a missing row to leader_terms, the
// table in which Commit looks up an election's latest term. A dump that is being loaded may have
// just created that table, and needs this time to lock or fill it. A row that is added before then
// would abort the load with a duplicate key.
const dumpHeadStart = time.Second

// restoreTimeout limits one attempt to restore a term.
const restoreTimeout = 5 * time.Second

type electionTerm struct {
	election string
	term     int64
}

// startRestoringTerm starts restoreTerm, unless it is already running for that term. It does not
// wait, because a caller that uses a sql.Conn holds a connection that restoreTerm or a heartbeat
// may need.
func (t *tables) startRestoringTerm(ctx context.Context, lost *sqlpool.UnknownTermError) {
	key := electionTerm{election: lost.Election, term: lost.Term}
	_, isRunning := t.restoring.LoadOrStore(key, nil)
	if isRunning {
		return
	}
	go func() {
		defer t.restoring.Delete(key)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
		defer cancel()
		t.restoreTerm(ctx, lost)
	}()
}

// isRestoringTerm reports whether restoreTerm is running for the term in ctx.
func (t *tables) isRestoringTerm(ctx context.Context, election string) bool {
	term, _ := fence.Term(ctx) // the caller, tables.check, has already verified that ctx has a term
	_, isRunning := t.restoring.Load(electionTerm{election: election, term: term})
	return isRunning
}

// restoreTerm stores the leader's term in leader_terms again after loading a dump has overwritten
// it. Normally, the first heartbeat after leader_elections was restored stores the term. A dump
// restores leader_terms after leader_elections, however, so it can undo that heartbeat's write.
//
// Storing the term with every heartbeat is not an option, because a lock on leader_terms could then
// block the heartbeats until the lease expires. Errors are ignored, because the next Commit tries
// again.
func (t *tables) restoreTerm(ctx context.Context, lost *sqlpool.UnknownTermError) {
	entry, isCurrent := t.loadIfCurrent(ctx, lost)
	if isCurrent && !lost.HasRow {
		select {
		case <-time.After(dumpHeadStart):
		case <-ctx.Done():
			return
		}
		_, _ = t.creations.Try(ctx, name(lost.Election))
		entry, isCurrent = t.loadIfCurrent(ctx, lost)
	}
	if !isCurrent {
		return
	}
	record, err := register.Marshal(entry.Record)
	if err != nil {
		return
	}
	// Write the record back unchanged, which also stores its term in leader_terms. The write
	// succeeds only if no other term has started, and does not extend the lease. It skips a locked
	// row in leader_terms, because while it waited, it would keep the record locked and block
	// heartbeats.
	unchanged := register.Change{Record: entry.Record, Version: entry.Version, Leads: true}
	_, _ = t.send(ctx, write{key: lost.Election, change: &unchanged, record: string(record), mode: sqlpool.SkipLock})
}

// loadIfCurrent returns the election's entry, and reports whether the lost term still holds the
// lease, according to a record that got its latest timestamp on this server, for example from a
// renewal. Only for such a record does load put the term in entry.Source. Any other record may come
// from the dump, in which case a later term may already have started.
func (t *tables) loadIfCurrent(ctx context.Context, lost *sqlpool.UnknownTermError) (register.Entry, bool) {
	entry, _, err := t.load(ctx, lost.Election)
	return entry, err == nil && entry.Source == lost.Term && entry.Age < entry.Lease
}
