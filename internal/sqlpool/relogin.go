package sqlpool

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"sync"
	"time"
)

// Relogin replaces the connections of a user who has lost access. PostgreSQL and MySQL keep a
// dropped user's sessions open, without privileges. After a rotation to a new user, a pool would
// keep those sessions forever, and its login hook would never be called.
//
// The zero value is ready to use.
type Relogin struct {
	mu sync.Mutex

	// denied has a backoff for each statement that has been denied since its last success. The user
	// may simply lack a privilege, and the pool may be shared with the program, so it must not be
	// emptied on every denial. Separate backoffs keep a missing optional privilege from delaying
	// the new login that a renewal needs.
	denied map[string]backoff
}

type backoff struct {
	since time.Time
	delay time.Duration
}

const (
	// minReloginDelay is short because a retry can get an old connection that another call was
	// using while the idle connections were closed.
	minReloginDelay = 100 * time.Millisecond
	maxReloginDelay = 30 * time.Second
)

// Do calls run, which executes one statement on db. If isDenied reports that run failed for lack of
// a privilege, Do closes the idle connections and calls run again. That is safe because a denied
// statement has no effect. The statement argument must not contain the statement's values.
func (r *Relogin) Do(ctx context.Context, db *sql.DB, statement string, isDenied func(error) bool, run func() error) error {
	err := run()
	if isDenied(err) && r.isDue(statement) {
		closeIdle(ctx, db)
		err = run()
	}
	if err == nil {
		r.mu.Lock()
		delete(r.denied, statement)
		r.mu.Unlock()
	}
	return err
}

// isDue reports whether the statement's backoff has passed, and if so starts a longer one.
func (r *Relogin) isDue(statement string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.denied[statement]
	if time.Since(last.since) < last.delay {
		return false
	}
	if r.denied == nil {
		r.denied = map[string]backoff{}
	}
	r.denied[statement] = backoff{time.Now(), min(max(2*last.delay, minReloginDelay), maxReloginDelay)}
	return true
}

// closeIdle closes the idle connections of db. A pgxpool behind db reports none, and discards a
// connection only if it is closed inside a transaction.
func closeIdle(ctx context.Context, db *sql.DB) {
	for range cmp.Or(db.Stats().Idle, MaxRunning) {
		conn, err := db.Conn(ctx)
		if err != nil {
			return
		}
		_, _ = conn.ExecContext(ctx, "BEGIN")
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
		_ = conn.Close()
	}
}
