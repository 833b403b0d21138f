package examples_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/examples"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/redisstore"
)

// startServing runs Serve, and returns once the server responds. The server's path /slow sends its
// header, and then blocks until the client disconnects.
func startServing(t *testing.T, election *leaderelection.Election, work workFunc) (r *replica, url string) {
	t.Helper()
	routes := http.NewServeMux()
	routes.HandleFunc("/readyz", respondOK)
	routes.HandleFunc("/slow", func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	server := &http.Server{Addr: servertest.FreeAddress(), Handler: routes}
	r = startReplica(t, election, func(ctx context.Context, election *leaderelection.Election, work workFunc) error {
		return examples.Serve(ctx, server, election, work)
	}, work)
	url = "http://" + server.Addr
	await.That(t, "the server to be ready", func() bool {
		response, err := http.Get(url + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return r, url
}

func TestServeIsReadyWhileRedisIsDown(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Kill()
	start := func() *replica {
		election, err := leaderelection.New(redisElectionStore(t, server.Addr()), nil)
		must.Succeed(t, err)
		r, _ := startServing(t, election, idleWork)
		return r
	}
	first := start()
	second := start()
	server.Start()
	await.That(t, "a leader", func() bool { return first.IsLeader() || second.IsLeader() })
	for _, r := range []*replica{first, second} {
		r.cancel()
		r.expectResult(t, nil)
	}
}

func redisElectionStore(t *testing.T, address string) *redisstore.Store {
	client := redisstore.NewClient(&redis.Options{Addr: address}, nil)
	t.Cleanup(func() { _ = client.Close() })
	return redisstore.New(client)
}

func TestServeReturnsTheErrorOfItsWorkAndHandsOver(t *testing.T) {
	t.Parallel()
	store := memstore.New()
	failing, fail := context.WithCancel(t.Context())
	defer fail()
	first, _ := startServing(t, newCandidate(t, store, ""), func(context.Context) error {
		<-failing.Done()
		return errWork
	})
	await.That(t, "the first leader", first.IsLeader)
	second, _ := startServing(t, newCandidate(t, store, ""), stopsAfter(time.Second, errWork))
	fail()
	first.expectResult(t, errWork)
	await.That(t, "the second one's work", func() bool { return second.terms.Load() > 0 })
	second.cancel()
	second.expectResult(t, errWork) // of a slow flush
}

func TestServeReportsWorkThatDoesNotStopBesideASlowRequest(t *testing.T) {
	t.Parallel()
	store := memstore.New()
	election, err := leaderelection.New(store, leaderelection.NewConfig("api"), leaderelection.WithDrainTimeout(11*time.Second))
	must.Succeed(t, err)
	hanging, resume := context.WithCancel(t.Context())
	defer resume()
	first, url := startServing(t, election, func(context.Context) error { return idleWork(hanging) })
	await.That(t, "the first one's work", func() bool { return first.terms.Load() > 0 })
	second, _ := startServing(t, newCandidate(t, store, ""), idleWork)
	response, err := http.Get(url + "/slow")
	must.Succeed(t, err)
	defer response.Body.Close()
	first.cancel()
	first.expectResult(t, leaderelection.ErrDrainTimeout, context.DeadlineExceeded)
	resume()
	await.That(t, "the second leader", second.IsLeader)
}

func TestServeFailsIfItsPortIsTaken(t *testing.T) {
	t.Parallel()
	server := &http.Server{Addr: docexample.SilentAddress(t)}
	err := examples.Serve(t.Context(), server, newCandidate(t, memstore.New(), ""), idleWork)
	if _, ok := errors.AsType[*net.OpError](err); !ok {
		t.Errorf("got %v, want the listener's error", err)
	}
}
