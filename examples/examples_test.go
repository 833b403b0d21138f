package examples_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"
	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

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

// This test needs no cluster because the controller watches a channel.
func TestControllerRuntimeReconcilesInEachTerm(t *testing.T) {
	reconciled := make(chan bool)
	takeTurns(t, func(ctx context.Context, election *leaderelection.Election) error {
		return examples.ControllerRuntime(ctx, election, &rest.Config{Host: "http://127.0.0.1:1"}, func(m manager.Manager) error {
			c, err := controller.New("invoices", m, controller.Options{
				Reconciler: reconcile.Func(func(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
					select {
					case reconciled <- true:
					case <-ctx.Done():
					}
					return reconcile.Result{}, nil
				}),
			})
			if err != nil {
				return err
			}
			events := make(chan event.GenericEvent, 1)
			events <- event.GenericEvent{Object: &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "invoices"}}}
			return c.Watch(source.Channel(events, &handler.EnqueueRequestForObject{}))
		})
	}, func() bool {
		select {
		case <-reconciled:
			return true
		default:
			return false
		}
	})
}
