package sqlpool

import (
	"context"
	"database/sql"
	"fmt"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/recordsize"
)

// PageSize is the maximum number of records in a page returned by a [register.Pager].
const PageSize = 200

// Check returns an error if db is nil or one of the candidate's names is too long for a table's
// key or a notification. The size function returns the number of bytes needed to store a name, which
// escaping can increase, and store is the prefix for errors.
func Check(store string, db *sql.DB, candidate contract.Candidate, size func(name string) int) error {
	if db == nil {
		return fmt.Errorf("%s: the *sql.DB is nil: use the value returned by sql.Open", store)
	}
	for field, name := range map[string]string{"RedisKeyName": candidate.Key, "InstanceID": candidate.ID, "Hostname": candidate.Hostname} {
		if n := size(name); n > recordsize.MaxName {
			return fmt.Errorf("%s: %s is %d bytes long: use at most %d", store, field, n, recordsize.MaxName)
		}
	}
	return nil
}

// ExhaustedPoolSize returns the size of db's pool if all of its connections are in use, and 0
// otherwise. See [contract.Pooled].
func ExhaustedPoolSize(db *sql.DB) int {
	if pool := db.Stats(); pool.MaxOpenConnections > 0 && pool.InUse >= pool.MaxOpenConnections {
		return pool.InUse
	}
	return 0
}

// Querier is a [*sql.DB], a [*sql.Conn] or a [*sql.Tx].
type Querier interface {
	ExecContext(ctx context.Context, statement string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, statement string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, statement string, args ...any) *sql.Row
}

// Rows runs a query and, for each row, scans the columns into dest and calls fn.
func Rows(ctx context.Context, db Querier, statement string, args, dest []any, fn func()) error {
	rows, err := db.QueryContext(ctx, statement, args...)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		fn()
	}
	return rows.Err()
}
