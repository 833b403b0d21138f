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
// A pool would keep its connections to that server forever, even after the host name resolves to
// the new primary. The Store therefore closes those connections, so that the pool opens new ones.
//
// A primary can also be read-only because its disk is full. New connections then reach the same
// server, so closing connections to a primary is rate-limited.
const (
	leaveInterval     = 2 * time.Second // between two rounds of closing connections to a primary
	maxClosedPerRound = 8               // per round; the pool may be large and shared with the program
	refusalTTL        = time.Second     // see readOnlyPrimary.refusal
)

// errReplica means that the connection leads to a replica. It counts as an outage rather than a
// configuration error, because it stops occurring once a failover is complete.
var errReplica = fmt.Errorf("%w (set target_session_attrs=read-write in the URL)", errkind.ErrReadOnly)

// readOnlyPrimary limits how often a Store reconnects to a read-only primary.
type readOnlyPrimary struct {
	mu        sync.Mutex
	lastRound time.Time // when the last round of closing connections started
	writes    bool      // a request has been rejected, so this Store is not used only for reading

	// leaving is true from the start of a round of closing connections until a bid succeeds. During
	// that time, the error of a failed bid is cached for refusalTTL and returned to other bids.
	// With target_session_attrs=read-write the driver rejects every new connection, so without the
	// cache every bid of every election would cause a login.
	leaving   bool
	refusal   error
	refusedAt time.Time
}

// startRound rate-limits the closing of connections to a read-only primary. Its first result
// reports whether the caller may close a batch of connections now, which is allowed once per
// leaveInterval.
//
// The refused argument is true if the server has just rejected a request for being read-only. The
// second result reports whether that has ever happened, which shows that this Store is used for
// writing.
func (r *readOnlyPrimary) startRound(refused bool) (due, writes bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writes = r.writes || refused
	due = time.Since(r.lastRound) >= leaveInterval
	if due {
		r.lastRound, r.leaving = time.Now(), true
	}
	return due, r.writes
}

// recentRefusal returns the error with which a read-only server rejected a request for the lease
// within the last refusalTTL, or nil if there is none. Other requests for the lease can then fail
// with that error without opening a connection.
func (r *readOnlyPrimary) recentRefusal() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.refusedAt) >= refusalTTL {
		return nil
	}
	return r.refusal
}

// record saves the result of a request for the lease, for use by recentRefusal. It does so only
// between the closing of connections to a read-only server and the next successful request.
func (r *readOnlyPrimary) record(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leaving {
		r.leaving, r.refusal, r.refusedAt = err != nil, err, time.Now()
	}
}

// leaveIfReadOnly closes the pool's connections to a read-only server if err came from such a
// server.
func (t *table) leaveIfReadOnly(ctx context.Context, err error) {
	if errors.Is(err, errReplica) || sqlState(err) == readOnlyTransaction {
		t.leaveReadOnly(ctx, true)
	}
}

// leaveReadOnly closes the pool's idle connections to a read-only server, so that the pool opens
// new ones. It stops at the first connection that should stay open. The refused argument is true if
// the server has just rejected a request.
//
// A connection can also be read-only merely because of the settings of the database user or the
// URL. Such a connection stays open as long as this Store has been used only for reading.
func (t *table) leaveReadOnly(ctx context.Context, refused bool) {
	due, writes := t.readOnly.startRound(refused)
	if !due && !refused {
		return
	}
	for i := range max(1, t.db.Stats().Idle) { // a pgxpool reports no idle connections
		if !t.closeIfReadOnly(ctx, due && i < maxClosedPerRound, writes) {
			return
		}
	}
}

// closeIfReadOnly takes the next connection from the pool, closes it if the shouldLeave query finds
// it read-only, and reports whether it closed the connection.
//
// It closes the connection inside a transaction, because that makes pgxpool and pgbouncer discard
// the underlying server connection too. pg_terminate_backend would have the same effect, but
// Pgpool-II mistakes it for a server failure.
func (t *table) closeIfReadOnly(ctx context.Context, primaryToo, writes bool) bool {
	conn, err := t.db.Conn(ctx)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	var leave bool
	_, err = conn.ExecContext(ctx, "BEGIN")
	if err == nil {
		err = conn.QueryRowContext(ctx, shouldLeave, primaryToo, writes).Scan(&leave)
	}
	if err == nil && !leave {
		_, err = conn.ExecContext(ctx, "ROLLBACK")
		if err == nil {
			return false
		}
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	return leave
}
