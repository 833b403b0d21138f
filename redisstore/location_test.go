package redisstore

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestLocationDistinguishesServersAndDatabases(t *testing.T) {
	t.Parallel()
	at := func(server *redistest.Server, database int) contract.Location {
		options := server.Options()
		options.DB = database
		client := redis.NewClient(options)
		defer client.Close()
		return storecases.SameLocation(t, New(client), New(client), "reports")
	}
	server := redistest.Start(t)
	first, otherDatabase, otherServer := at(server, 0), at(server, 1), at(redistest.Start(t), 0)
	if first.Database != "0" || otherDatabase.Database != "1" || otherDatabase.Server != first.Server || otherServer.Server == first.Server {
		t.Errorf("got %+v for database 0, %+v for database 1 and %+v for another server; want three locations that differ accordingly", first, otherDatabase, otherServer)
	}
}
