package mysqlstore

import (
	"context"
	"time"

	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// List implements [register.Lister].
func (t *tables) List(ctx context.Context, idle time.Duration) (map[string]register.Record, error) {
	records, _, err := t.records(ctx, list, "", idle.Microseconds())
	return records, err
}

// ListPage implements [register.Pager]. The cursor is the last key of the previous page.
func (t *tables) ListPage(ctx context.Context, idle time.Duration, cursor string) (map[string]register.Record, string, error) {
	return t.records(ctx, listDue, cursor, idle.Microseconds(), `"Keep":`, sqlpool.PageSize)
}

// records returns the records that statement selects, and the cursor for the next page.
func (t *tables) records(ctx context.Context, statement string, values ...any) (map[string]register.Record, string, error) {
	return sqlpool.Records(func(key string) string { return key }, func(dest []any, fn func()) error {
		return explain(t.queryRows(ctx, statement, values, dest, fn))
	})
}
