//go:build linux || darwin

package mysqlstore_test

import (
	"crypto/rand"
	"database/sql"
	"testing"
	"time"

	"go.uber.org/goleak"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/scenario"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
)

// The candidate processes also run this test binary.
func TestMain(m *testing.M) {
	scenario.RunIfCandidate(func(_ string, servers []string) (contract.Store, error) {
		db, err := sql.Open("mysql", address(servers[0]))
		return mysqlstore.New(db), err
	})
	servertest.Parallel(8) // the tests mostly wait for leases to expire
	goleak.VerifyTestMain(m)
}

const waitTimeout = 30 * time.Second // timeout for events that must happen eventually

var execute = sqltest.Execute

// address returns the DSN of a user with only the privileges needed to participate in elections.
func address(server string) string { return "elector:secret@tcp(" + server + ")/jobs" }

// admin connects as the administrator.
func admin(t testing.TB, server *mysqltest.Server) *sql.DB {
	return open(t, "root@tcp("+server.Addr()+")/")
}

// start starts a server with the election tables and the unprivileged user.
func start(t testing.TB) *mysqltest.Server {
	t.Helper()
	server := mysqltest.Start(t)
	execute(t, admin(t, server), "CREATE DATABASE jobs", "CREATE USER elector@'%' IDENTIFIED BY 'secret'")
	db := open(t, "root@tcp("+server.Addr()+")/jobs?multiStatements=true")
	for range 2 {
		must.Succeed(t, mysqlstore.CreateTables(t.Context(), db))
	}
	execute(t, db, mysqlstore.Schema, mysqlstore.Grants("elector"), sqltest.Notes)
	return server
}

func open(t testing.TB, address string) *sql.DB { return sqltest.Open(t, "mysql", address) }

type fixture = sqltest.Fixture

// fixtureOn returns an election on a server, connected as the administrator.
func fixtureOn(t *testing.T, server *mysqltest.Server) fixture {
	t.Helper()
	db := open(t, "root@tcp("+server.Addr()+")/jobs")
	return fixture{T: t, DB: db, Key: rand.Text(), Store: mysqlstore.New(db)}
}
