package redisstore_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestF21HandoverInAnotherDatabaseDelaysNothing(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	storecases.RedisDatabasesAreIndependent(t, func(database int) contract.Store {
		options := server.Options()
		options.DB = database
		return newStore(t, options).Store
	})
}
