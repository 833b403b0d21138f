package redisstore_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/databasetest"
	"example.com/leaderelection/internal/proof/redistest"
)

func TestF21HandoverInAnotherDatabaseDelaysNothing(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	databasetest.HandoversAreIndependent(t, func(database int) contract.Store {
		options := server.Options()
		options.DB = database
		return newStore(t, options).Store
	})
}
