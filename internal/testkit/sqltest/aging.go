package sqltest

import (
	"database/sql"
	"fmt"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/storecases"
)

// AgeTexts moves the times in each result of query back. The update statement takes the new text and
// the old one.
func AgeTexts(t *testing.T, db *sql.DB, by time.Duration, query, update string) {
	t.Helper()
	for _, text := range texts(t, db, query) {
		_, err := db.ExecContext(t.Context(), update, storecases.Older(text, by), text)
		must.Succeed(t, err)
	}
}

// RowNames returns the table and the election of every row. The election's name is in the given column.
func RowNames(t *testing.T, db *sql.DB, column string) (names []string) {
	t.Helper()
	for _, table := range []string{"leader_elections", "leader_terms", "leader_candidates", "leader_events"} {
		for _, election := range texts(t, db, fmt.Sprintf("SELECT %s FROM %s", column, table)) {
			names = append(names, table+"/"+election)
		}
	}
	return names
}

func texts(t *testing.T, db *sql.DB, query string) (found []string) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	must.Succeed(t, err)
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var text string
		must.Succeed(t, rows.Scan(&text))
		found = append(found, text)
	}
	must.Succeed(t, rows.Err())
	return found
}
