// Package sqlpool is what stores over a *sql.DB have in common. The rest of the program uses the pool, too.
package sqlpool

import (
	"context"
	"database/sql"
	"fmt"

	"example.com/leaderelection/contract"
)

// maxNameBytes bounds what is a key in a table, and what is notified.
const maxNameBytes = 1024

// PageSize is how many records a page of [register.Pager] has at most.
const PageSize = 200

// Check refuses what can never work. size is how many bytes a name takes.
func Check(store string, db *sql.DB, candidate contract.Candidate, size func(name string) int) error {
	if db == nil {
		return fmt.Errorf("%s: the *sql.DB is nil: use the one that sql.Open has returned", store)
	}
	for what, name := range map[string]string{"RedisKeyName": candidate.Key, "InstanceID": candidate.ID, "Hostname": candidate.Hostname} {
		if n := size(name); n > maxNameBytes {
			return fmt.Errorf("%s: %s takes %d bytes: use at most %d", store, what, n, maxNameBytes)
		}
	}
	return nil
}

// UsedUp is as contract.Pooled says.
func UsedUp(db *sql.DB) int {
	if pool := db.Stats(); pool.MaxOpenConnections > 0 && pool.InUse >= pool.MaxOpenConnections {
		return pool.InUse
	}
	return 0
}

// Rows scans each row that a statement returns, and then calls see.
func Rows(ctx context.Context, db *sql.DB, statement string, args, into []any, see func()) error {
	rows, err := db.QueryContext(ctx, statement, args...)
	if err != nil {
		return err //nolint:wrapcheck // the stores explain it
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return err //nolint:wrapcheck // as above
		}
		see()
	}
	return rows.Err() //nolint:wrapcheck // as above
}
