//go:build linux || darwin

package postgresstore_test

import (
	"database/sql"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

func TestOnlyLeadersGetMoreConnections(t *testing.T) {
	sqltest.OnlyLeadersGetMoreConnections(t, func(db *sql.DB) contract.Store { return postgresstore.New(db) })
}
