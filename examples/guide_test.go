package examples_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/leaderhttp"
	"example.com/leaderelection/memstore"
)

// consume is the example in docs/guides/leader.md.
func consume(ctx context.Context, db *redis.Client, handle func(context.Context, string) error) error {
	lease := leaderelection.LeaseContext(ctx)
	for ctx.Err() == nil {
		popped, err := db.BRPop(lease, time.Second, "queue").Result()
		if err != nil {
			if !errors.Is(err, redis.Nil) && ctx.Err() == nil { // Nil means that the queue is empty
				log.Printf("cannot read the queue: %v", err)
				time.Sleep(500 * time.Millisecond)
			}
			continue
		}
		item := popped[1]
		batch, cancel := context.WithTimeout(lease, 10*time.Second)
		err = handle(batch, item)
		cancel()
		if err == nil {
			continue
		}
		list := "failed"
		if ctx.Err() != nil { // the term has ended, so leave the item to the next leader
			list = "queue"
		}
		log.Printf("moving %q to %s: %v", item, list, err)
		if err := db.RPush(context.WithoutCancel(ctx), list, item).Err(); err != nil {
			log.Printf("cannot move %q: %v", item, err)
		}
	}
	return nil
}

func TestConsumerIsTheOneInTheGuide(t *testing.T) {
	docexample.MustBeIn(t, "guide_test.go", docexample.Block(t, "../docs/guides/leader.md", "func consume("))
}

func plainLead(ctx context.Context, election *leaderelection.Election, work workFunc) error {
	return election.Lead(ctx, work)
}

// A testQueue is a queue on a real Redis. Its consumers hold their election in memory.
type testQueue struct {
	t      *testing.T
	server *redistest.Server
	db     *redis.Client
	store  contract.Store
}

func newTestQueue(t *testing.T) testQueue {
	server := redistest.Start(t)
	db := newClient(t, &redis.Options{Addr: server.Addr(), ReadTimeout: time.Minute})
	return testQueue{t: t, server: server, db: db, store: memstore.New()}
}

// startPair starts a leader with the given handler, and a follower that finishes every item.
func (q testQueue) startPair(election *leaderelection.Election, handle func(context.Context, string) error) (leader *replica) {
	leader = startReplica(q.t, election, plainLead, func(ctx context.Context) error { return consume(ctx, q.db, handle) })
	await.That(q.t, "a blocked read", func() bool {
		return strings.Contains(q.db.Info(q.t.Context(), "clients").Val(), "blocked_clients:1")
	})
	startReplica(q.t, newCandidate(q.t, q.store, ""), plainLead, func(ctx context.Context) error { return consume(ctx, q.db, q.finish) })
	return leader
}

func (q testQueue) push(items ...any) {
	q.t.Helper()
	must.Succeed(q.t, q.db.LPush(q.t.Context(), "queue", items...).Err())
}

func (q testQueue) finish(ctx context.Context, item string) error {
	return q.db.RPush(ctx, "done", item).Err()
}

func (q testQueue) awaitList(list string, want ...string) {
	q.t.Helper()
	await.Success(q.t, "the list "+list, func() error {
		got, err := q.db.LRange(q.t.Context(), list, 0, -1).Result()
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
}

func TestConsumerHandsOverAnEmptyQueue(t *testing.T) {
	t.Parallel()
	q := newTestQueue(t)
	leader := q.startPair(newCandidate(t, q.store, ""), q.finish)
	must.Succeed(t, leader.Resign(t.Context()))
	q.push("next")
	q.awaitList("done", "next")
}

func TestConsumerFinishesASlowItemAtAStop(t *testing.T) {
	t.Parallel()
	q := newTestQueue(t)
	election := newCandidate(t, q.store, "")
	leader := q.startPair(election, func(ctx context.Context, item string) error {
		_ = election.Stop() // returns once the work's context is canceled
		time.Sleep(100 * time.Millisecond)
		return q.finish(ctx, item+" on the first leader")
	})
	q.push("slow", "next")
	q.awaitList("done", "slow on the first leader", "next")
	leader.expectResult(t, nil)
}

func TestConsumerContinuesAfterAnOutageAndFailedItems(t *testing.T) {
	t.Parallel()
	q := newTestQueue(t)
	leader := q.startPair(newCandidate(t, q.store, ""), func(ctx context.Context, item string) error {
		switch item {
		case "bad":
			return errWork
		case "too slow":
			<-ctx.Done()
		}
		return q.finish(ctx, item)
	})
	q.server.Kill()
	time.Sleep(3 * time.Second) // outlasts the client's own retries
	q.server.Start()
	q.awaitList("queue")
	q.push("bad", "too slow", "good")
	q.awaitList("done", "good")
	q.awaitList("failed", "bad", "too slow")
	if !leader.IsLeader() {
		t.Error("the leader's term has ended, want it to continue")
	}
}

func TestConsumerPutsBackAnItemWhoseHandlerOutlastsTheLease(t *testing.T) {
	t.Parallel()
	q := newTestQueue(t)
	election, err := leaderelection.New(q.store, leaderelection.NewConfig("api"),
		leaderelection.WithDrainTimeout(time.Second), leaderelection.WithReturnOnDrainTimeout()) // lets the lease expire
	must.Succeed(t, err)
	hanging, resume := context.WithCancel(t.Context())
	defer resume()
	leader := q.startPair(election, func(ctx context.Context, _ string) error {
		_ = election.Stop()
		<-hanging.Done()
		return context.Cause(ctx) // as net/http does
	})
	q.push("hangs", "next")
	leader.expectResult(t, leaderelection.ErrDrainTimeout)
	q.awaitList("done", "next")
	resume()
	q.awaitList("done", "next", "hangs")
}

func TestOnlyTheContextShowsThatAStopInterruptedARequest(t *testing.T) {
	t.Parallel()
	var arrived atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		arrived.Store(true)
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	request, err := http.NewRequest(http.MethodGet, server.URL, nil)
	must.Succeed(t, err)
	leader := startReplica(t, newCandidate(t, memstore.New(), ""), plainLead, func(ctx context.Context) error {
		_, err := server.Client().Do(request.WithContext(ctx)) //nolint:bodyclose // there is no response
		if ctx.Err() == nil || !errors.Is(err, leaderelection.ErrStopped) || errors.Is(err, context.Canceled) {
			t.Errorf("got %v and ctx.Err() = %v, want only ErrStopped, and a canceled context", err, ctx.Err())
		}
		return err
	})
	await.That(t, "the request", arrived.Load)
	leader.cancel()
	leader.expectResult(t, nil)
}

func TestCanaryFindsTheLeaderButNeverLeads(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		store := memstore.New()
		probes := leaderhttp.New()
		canary, err := leaderelection.New(store, nil, leaderelection.WithObserver(probes))
		must.Succeed(t, err)
		leader := startInFakeTime(t, store, plainLead, idleWork)
		_, err = canary.Leader(t.Context())
		must.Succeed(t, err)
		for _, path := range []string{"/leader", "/readyz"} {
			response := httptest.NewRecorder()
			probes.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
			if response.Code != http.StatusServiceUnavailable {
				t.Errorf("%s: got status %d, want 503", path, response.Code)
			}
		}
		leader.cancel()
		time.Sleep(time.Minute)
		_, err = canary.Leader(t.Context())
		must.Be(t, err, leaderelection.ErrNoLeader)
	})
}
