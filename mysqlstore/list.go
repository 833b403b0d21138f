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
	records, last, err := t.records(ctx, listDue, cursor, idle.Microseconds(), `"Keep":`, sqlpool.PageSize)
	if len(records) < sqlpool.PageSize {
		last = ""
	}
	return records, last, err
}

// records returns the records that statement selects, and the last key.
func (t *tables) records(ctx context.Context, statement string, values ...any) (map[string]register.Record, string, error) {
	records := map[string]register.Record{}
	var key, text string
	err := t.queryRows(ctx, statement, values, []any{&key, &text}, func() {
		var record register.Record
		if register.Unmarshal([]byte(text), &record) != nil {
			record = register.Unreadable
		}
		records[key] = record
	})
	return records, key, explain(err)
}
