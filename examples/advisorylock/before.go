// Package advisorylock shows a program before and after its migration from a PostgreSQL advisory
// lock. before.go and after.go have the two versions, and docs/guides/moving.md has the steps.
package advisorylock

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"time"
)

// runWithLock runs work while it holds the advisory lock 42. The old program calls it in a loop.
func runWithLock(ctx context.Context, db *sql.DB, work func(context.Context) error) error {
	attempt, cancel := context.WithTimeout(ctx, 30*time.Second)
	conn, err := db.Conn(attempt)
	cancel()
	if err != nil {
		return fmt.Errorf("cannot connect: %w", err)
	}
	defer conn.Raw(func(any) error { return driver.ErrBadConn }) // closing the connection releases the lock
	if _, err := conn.ExecContext(ctx, "SELECT pg_advisory_lock(42)"); err != nil {
		return fmt.Errorf("cannot get the lock: %w", err)
	}
	ctx, lost := context.WithCancel(ctx)
	defer lost()
	go func() { // cancel the work if the connection, and so the lock, is lost
		defer lost()
		for ctx.Err() == nil && isAlive(conn) {
			time.Sleep(time.Second)
		}
	}()
	return work(ctx)
}

// isAlive does not use the work's context, because a canceled ping closes the connection, which
// would release the lock before the work has returned.
func isAlive(conn *sql.Conn) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return conn.PingContext(ctx) == nil
}
