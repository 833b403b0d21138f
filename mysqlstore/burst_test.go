//go:build linux || darwin

package mysqlstore_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
)

// The test is not parallel, because its load would stall the tests that have short leases.
func TestBurstOfJobsSharesStatements(t *testing.T) {
	server := start(t)
	s := fixtureOn(t, server).AfterQuarantine()
	execute(t, s.DB, "UPDATE leader_elections SET stamped = stamped - 3600000000 WHERE election = ''")
	sqltest.Burst{
		Server:  server.Addr(),
		Connect: func(server string) contract.Store { return mysqlstore.New(open(t, address(server))) },
		Statements: func() (n int) {
			must.Succeed(t, s.DB.QueryRowContext(t.Context(), "SHOW GLOBAL STATUS LIKE 'Questions'").Scan(new(string), &n))
			return n
		},
	}.Run(t)
}
