package postgresstore

import (
	"context"
	"time"

	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/register"
)

// Elections returns the sorted names (Config.RedisKeyName) of all elections in the store.
func (s *Store) Elections(ctx context.Context) ([]string, error) {
	return register.Elections(ctx, s.table)
}

// List implements [register.Lister].
func (t *table) List(ctx context.Context, idle time.Duration) (map[string]register.Record, error) {
	records, _, err := t.records(ctx, list, idle.Microseconds(), "")
	return records, err
}

// ListPage implements [register.Pager]. The cursor is the last key of the previous page.
func (t *table) ListPage(ctx context.Context, idle time.Duration, cursor string) (map[string]register.Record, string, error) {
	records, last, err := t.records(ctx, listDue, idle.Microseconds(), cursor, sqlpool.PageSize)
	if len(records) < sqlpool.PageSize {
		last = ""
	}
	return records, last, err
}

// records returns the records that statement selects, and the last key in its stored form.
func (t *table) records(ctx context.Context, statement string, args ...any) (map[string]register.Record, string, error) {
	records := map[string]register.Record{}
	var key, text string
	err := t.queryRows(ctx, statement, args, []any{&key, &text}, func() {
		var record register.Record
		if register.Unmarshal([]byte(text), &record) != nil {
			record = register.Unreadable
		}
		records[decodeName(key)] = record
	})
	return records, key, explain(err)
}
