package mysqlstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"sync"
	"time"
)

// The driver gives a statement up by closing its connection. The server doesn't notice that while the statement waits
// for a lock: for a row's 50 s, and for a table's a year. Candidates that ask again and again would use up all its
// connections. So the server is told to wait for one second only.
//
// Each statement says that for the locks of tables, and replicas ignore it. MySQL takes no hint for the locks of rows:
// there the session has to say it.

// impatient has a statement tell the server what it can.
func impatient(statement string) string {
	verb, rest, _ := strings.Cut(statement, " ")
	return "/*M! SET STATEMENT lock_wait_timeout=1 FOR */ " + verb + " /*+ SET_VAR(lock_wait_timeout=1) */ " + rest
}

// The pool is the program's, so its sessions get their settings back.
const (
	shortWaits = `SET @leader_row_wait = @@innodb_lock_wait_timeout, SESSION innodb_lock_wait_timeout = 1`
	usualWaits = `SET SESSION innodb_lock_wait_timeout = @leader_row_wait`
)

// heldUp knows when each kind of write was last held up, perhaps by a lock. Only then is it worth two more round trips.
type heldUp struct{ at sync.Map }

func (h *heldUp) note(statement string, err error) {
	if err != nil && (number(err) == 0 || number(err) == lockTimeout) {
		h.at.Store(statement, time.Now())
	}
}

func (h *heldUp) lately(statement string) bool {
	at, found := h.at.Load(statement)
	return found && time.Since(at.(time.Time)) < time.Minute
}

// withShortWaits executes a write in a session that waits for no lock for long.
func withShortWaits(ctx context.Context, db *sql.DB, text string) (result sql.Result, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err //nolint:wrapcheck // explain does
	}
	defer func() { _ = conn.Close() }()
	if _, err = conn.ExecContext(ctx, shortWaits); err == nil {
		result, err = conn.ExecContext(ctx, text)
	}
	if _, failed := conn.ExecContext(ctx, usualWaits); failed != nil {
		discard(conn)
	}
	return result, err //nolint:wrapcheck // explain does
}

// discard keeps a connection from going back to the pool.
func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }
