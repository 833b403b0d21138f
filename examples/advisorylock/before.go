// Package advisorylock shows a program before and after its migration from a PostgreSQL advisory
// lock. before.go and after.go have the two versions, and docs/guides/moving.md has the steps.
package advisorylock

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"log"
	"time"
)

// runWithLock runs work while it holds the advisory lock 42. The old program calls it in a loop.
func runWithLock(ctx context.Context, db *sql.DB, work func(context.Context) error) error {
	attempt, cancel := context.WithTimeout(ctx, 30*time.Second)
	conn, err := db.Conn(attempt)
	cancel()
	if err != nil {
		log.Printf("cannot connect: %v", err)
		return nil // the caller retries
	}
	defer conn.Raw(func(any) error { return driver.ErrBadConn }) // closing the connection releases the lock
	if _, err := conn.ExecContext(ctx, "SELECT pg_advisory_lock(42)"); err != nil {
		log.Printf("cannot get the lock: %v", err)
		return nil
	}
	ctx, lost := context.WithCancel(ctx)
	defer lost()
	go func() { // cancel the work if the connection, and so the lock, is lost
		defer lost()
		for ctx.Err() == nil && conn.PingContext(ctx) == nil {
			time.Sleep(time.Second)
		}
	}()
	err = work(ctx)
	if ctx.Err() == nil {
		return err
	}
	log.Printf("the work has stopped: %v", err)
	return nil // the lock is lost or ctx is canceled, which is no failure of the work
}
