package examples_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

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
	"example.com/leaderelection/contract"
	"example.com/leaderelection/examples"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// runController runs a controller that calls work once in each term, beside the given runnables. It
// needs no cluster, because the controller watches a channel.
func runController(ctx context.Context, election *leaderelection.Election, work func(context.Context), others ...manager.Runnable) error {
	setUp := func(m manager.Manager) error {
		for _, runnable := range others {
			if err := m.Add(runnable); err != nil {
				return err
			}
		}
		c, err := controller.New("invoices", m, controller.Options{
			Reconciler: reconcile.Func(func(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
				work(ctx)
				return reconcile.Result{}, nil
			}),
		})
		if err != nil {
			return err
		}
		events := make(chan event.GenericEvent, 1)
		events <- event.GenericEvent{Object: &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "invoices"}}}
		return c.Watch(source.Channel(events, &handler.EnqueueRequestForObject{}))
	}
	return examples.ControllerRuntime(ctx, election, &rest.Config{Host: "http://127.0.0.1:1"}, setUp)
}

func TestControllerRuntimeReconcilesInEachTerm(t *testing.T) {
	reconciled := make(chan bool)
	takeTurns(t, func(ctx context.Context, election *leaderelection.Election) error {
		return runController(ctx, election, func(ctx context.Context) {
			select {
			case reconciled <- true:
			case <-ctx.Done():
			}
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

// A slowServer is a runnable that needs no leader, and stops only when the channel is closed.
type slowServer <-chan struct{}

func (slowServer) NeedLeaderElection() bool { return false }

func (s slowServer) Start(context.Context) error {
	<-s
	return nil
}

// A deposingStore refuses renewals once deposed is set.
type deposingStore struct {
	contract.Store
	deposed atomic.Bool
}

func (s *deposingStore) Renew(ctx context.Context, lease contract.Lease) (contract.State, error) {
	if s.deposed.Load() {
		return contract.State{Verdict: contract.Lost}, nil
	}
	return s.Store.Renew(ctx, lease)
}

// The manager itself cancels its reconcilers only after the server has stopped.
func TestControllerRuntimeCancelsReconcilersWhenTheLeaseIsLost(t *testing.T) {
	store := &deposingStore{Store: memstore.New()}
	config := &leaderelection.Config{LockTTL: time.Hour, HeartbeatInterval: 50 * time.Millisecond}
	election, err := leaderelection.New(store, config)
	must.Succeed(t, err)
	var canceled atomic.Bool
	work := func(ctx context.Context) {
		store.deposed.Store(true)
		<-ctx.Done()
		canceled.Store(true)
	}
	stopServer := make(chan struct{})
	defer close(stopServer)
	runUntilCleanup(t, func(ctx context.Context) error {
		return runController(ctx, election, work, slowServer(stopServer))
	})

	await.That(t, "the reconciler's cancellation", canceled.Load)
}
