package redisstore

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

// The in-memory Redis must behave like the real one, because simulations and many tests rely on it.
func TestConformance(t *testing.T) {
	t.Parallel()
	for name, client := range map[string]*redis.Client{"redis": redistest.Start(t).Client(t), "in memory": redistest.StartMini(t).Client(t)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			storetest.Run(t, func(*testing.T) contract.Store { return New(client) })
			open := func(*testing.T) register.Register { return redisregister.New(&server{client: client}) }
			storetest.RunRegister(t, open)
			storetest.KeepsUnknownFields(t, open)
			storecases.HoldsLargestRecord(t, open(t))
		})
	}
}

func TestSurvivesLoss(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client := server.Client(t)
	storetest.SurvivesLoss(t, func(*testing.T) contract.Store { return New(client) }, func(t *testing.T, _ string) {
		server.RestartEmpty()
		await.Success(t, "a new connection", func() error { return client.Ping(t.Context()).Err() })
	})
}

func TestStopsGrowing(t *testing.T) {
	t.Parallel()
	storecases.StopsGrowing(t, redisregister.New(&server{client: redistest.Start(t).Client(t)}), 1000)
}

func TestLimitsRecords(t *testing.T) {
	t.Parallel()
	client := redistest.Start(t).Client(t)
	storecases.LimitsRecords(t, redisregister.New(&server{client: client}), func(key string, n int) {
		name := redisregister.NamesOf(key).Record
		text, err := client.Get(t.Context(), name).Result()
		must.Succeed(t, err)
		text = strings.TrimSuffix(text, "}") + strings.Repeat(" ", n) + "}"
		must.Succeed(t, client.Set(t.Context(), name, text, 0).Err())
	})
}

func TestStoppedInstancesLeave(t *testing.T) {
	t.Parallel()
	addr := redistest.Start(t).Addr()
	storecases.StoppedInstancesLeave(t, func() (contract.Store, func()) {
		client := redis.NewClient(&redis.Options{Addr: addr})
		return New(client), func() { _ = client.Close() }
	})
}
