//go:build linux || darwin

package mysqlstore_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/mysqlstore"
)

func TestLocationIsTheSameInEachSession(t *testing.T) {
	t.Parallel()
	server := start(t)
	at := func() contract.Location {
		given := mysqlstore.New(open(t, "root@tcp("+server.Addr()+")/?time_zone=%27%2B05%3A00%27"), mysqlstore.WithDatabase("jobs"))
		return storecases.SameLocation(t, mysqlstore.New(open(t, address(server.Addr()))), given, "reports")
	}
	before := at()
	server.Restart()
	if after := at(); before.Database != "jobs" || after.Server == before.Server {
		t.Errorf("got location %+v before a restart and %+v after it, want database jobs and different servers", before, after)
	}
}
