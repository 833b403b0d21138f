package redisstore

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestLocationTellsServersAndDatabasesApart(t *testing.T) {
	t.Parallel()
	at := func(server *redistest.Server, database int) contract.Location {
		options := server.Options()
		options.DB = database
		client := redis.NewClient(options)
		defer client.Close()
		return storecases.SameLocation(t, New(client), New(client), "reports")
	}
	server := redistest.Start(t)
	first, beside, elsewhere := at(server, 0), at(server, 1), at(redistest.Start(t), 0)
	if first.Database != "0" || beside.Database != "1" || beside.Server != first.Server || elsewhere.Server == first.Server {
		t.Errorf("database 0 is %+v, database 1 %+v, and another server %+v", first, beside, elsewhere)
	}
}
