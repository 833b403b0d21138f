//go:build linux || darwin

package mysqlstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/sqltest"
)

func TestTablesMayHaveAdditionalColumns(t *testing.T) {
	t.Parallel()
	s := fixtureOn(t, start(t))
	for _, table := range []string{"leader_elections", "leader_terms", "leader_candidates", "leader_events"} {
		execute(t, s.DB, "ALTER TABLE "+table+" ADD created_at timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP FIRST")
	}
	sqltest.WritesAllTables(s)
}
