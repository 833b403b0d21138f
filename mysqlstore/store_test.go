//go:build linux || darwin

package mysqlstore_test

import (
	"database/sql"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
)

func TestOnlyLeadersGetMoreConnections(t *testing.T) {
	sqltest.OnlyLeadersGetMoreConnections(t, func(db *sql.DB) contract.Store { return mysqlstore.New(db) })
}
