package postgresstore

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync"
	"time"

	"example.com/leaderelection/internal/errkind"
)

// After a failover or a switchover, the old primary may stay up as a replica or in read-only mode.
// A pool would keep its connections to that server forever, even when the host name leads to the
// new primary. So the Store closes them, and new connections follow the name.
//
// A primary may also be read-only because its disk is full. New connections then lead to the same
// server, so closing connections to a primary is rate-limited.
const (
	leaveInterval = 2 * time.Second // between two rounds of closing connections to a primary
	maxLeftAtOnce = 8               // per round: the pool may be the program's, and much larger
	refusalTTL    = time.Second     // see readOnlyPrimary.refusal
)

// errReplica is an outage, not a configuration error: it passes when a failover is complete.
var errReplica = fmt.Errorf("%w, by target_session_attrs=read-write in the URL", errkind.ErrReadOnly)

// readOnlyPrimary limits the logins that a Store causes at a read-only primary.
type readOnlyPrimary struct {
	mu     sync.Mutex
	left   time.Time // when the last round of closing connections began
	writes bool      // a request was refused at some time, so this Store is not just a viewer's

	// From a round until a bid succeeds, each error of a bid also answers the next bids for
	// refusalTTL. With target_session_attrs=read-write the driver rejects every new connection, so
	// otherwise each bid of each election would be a login.
	leaving bool
	refusal error
	refused time.Time
}

// startRound reports whether connections may be closed now, and whether any request has been refused.
func (r *readOnlyPrimary) startRound(refused bool) (due, writes bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writes = r.writes || refused
	if due = time.Since(r.left) >= leaveInterval; due {
		r.left, r.leaving = time.Now(), true
	}
	return due, r.writes
}

// recentRefusal returns the error with which a bid fails without a request, or nil.
func (r *readOnlyPrimary) recentRefusal() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.refused) >= refusalTTL {
		return nil
	}
	return r.refusal
}

// record records the result of a bid.
func (r *readOnlyPrimary) record(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leaving {
		r.leaving, r.refusal, r.refused = err != nil, err, time.Now()
	}
}

// leaveAfter closes connections to a read-only server if err shows that the pool has any.
func (t *table) leaveAfter(ctx context.Context, err error) {
	if errors.Is(err, errReplica) || state(err) == readOnly {
		t.leaveReadOnly(ctx, true)
	}
}

// leaveReadOnly closes idle connections until it finds one that should stay. A viewer keeps
// connections that are read-only only by the settings of its user or URL.
func (t *table) leaveReadOnly(ctx context.Context, refused bool) {
	due, writes := t.readOnly.startRound(refused)
	if !due && !refused {
		return
	}
	for i := range max(1, t.db.Stats().Idle) { // a pgxpool shows none of its idle connections
		if !t.closeIfReadOnly(ctx, due && i < maxLeftAtOnce, writes) {
			return
		}
	}
}

// closeIfReadOnly reports whether it has closed the next connection of the pool.
//
// It closes the connection within a transaction, because that makes pgxpool and pgbouncer discard
// the connection behind it, too. pg_terminate_backend would do the same, but Pgpool-II takes that
// for the death of the server.
func (t *table) closeIfReadOnly(ctx context.Context, primaryToo, writes bool) bool {
	conn, err := t.db.Conn(ctx)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	var leave bool
	if _, err = conn.ExecContext(ctx, "BEGIN"); err == nil {
		err = conn.QueryRowContext(ctx, shouldLeave, primaryToo, writes).Scan(&leave)
	}
	if err == nil && !leave {
		if _, err = conn.ExecContext(ctx, "ROLLBACK"); err == nil {
			return false
		}
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	return leave
}
