package rueidisstore

import (
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestF21HandoverInAnotherDatabaseDelaysNothing(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	storecases.RedisDatabasesAreIndependent(t, func(database int) contract.Store {
		return New(connect(t, rueidis.ClientOption{InitAddress: []string{server.Addr()}, SelectDB: database}))
	})
}
