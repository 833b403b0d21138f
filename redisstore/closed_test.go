package redisstore_test

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/redisstore"
)

func TestClosedClientEndsTheElection(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*testing.T) redis.UniversalClient{
		"one server": func(t *testing.T) redis.UniversalClient { return redistest.Start(t).Client(t) },
		"Sentinel":   func(t *testing.T) redis.UniversalClient { return redistest.StartSentinels(t, 1).Client(t) },
		"Cluster":    func(t *testing.T) redis.UniversalClient { return redistest.StartCluster(t, 1, 0).Client(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := connect(t)
			storecases.EndsWhenClientCloses(t, redisstore.New(client), func() { _ = client.Close() })
		})
	}
}
