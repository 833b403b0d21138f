package examples_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"
	"go.uber.org/goleak"

	"example.com/leaderelection"
	"example.com/leaderelection/examples"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	// GORM's PrepareStmt leaks this goroutine.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("gorm.io/gorm/internal/lru.NewLRU[...].func1"))
}

// takeTurns makes two instances alternate as leader for two terms each. In each term it waits until
// worked returns true.
func takeTurns(t *testing.T, lead func(context.Context, *leaderelection.Election) error, worked func() bool) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	store := memstore.New()
	ended := make(chan error, 2)
	var elections [2]*leaderelection.Election
	for i := range elections {
		var err error
		elections[i], err = leaderelection.New(store, nil)
		must.Succeed(t, err)
		go func() { ended <- lead(ctx, elections[i]) }()
	}
	await.That(t, "a leader", func() bool { return elections[0].IsLeader() || elections[1].IsLeader() })
	leader, follower := elections[0], elections[1]
	if follower.IsLeader() {
		leader, follower = follower, leader
	}
	for range 4 {
		await.That(t, "the next leader", leader.IsLeader)
		await.That(t, "work", worked)
		must.Be(t, leader.Resign(ctx), nil)
		leader, follower = follower, leader
	}
	stop()
	for range elections {
		must.Be(t, <-ended, nil)
	}
}

func TestAsynqEnqueuesInEachTerm(t *testing.T) {
	server := asynq.RedisClientOpt{Addr: miniredis.RunT(t).Addr()}
	queue := asynq.NewInspector(server)
	defer queue.Close()
	seen := 0
	takeTurns(t, func(ctx context.Context, election *leaderelection.Election) error {
		return examples.Asynq(ctx, election, server, "@every 1s")
	}, func() bool {
		info, err := queue.GetQueueInfo("default")
		// GetQueueInfo fails until the queue exists; one task may be from the previous leader.
		if err != nil || info.Pending < seen+2 {
			return false
		}
		seen = info.Pending
		return true
	})
}
