package redisstore_test

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

func pipelinePoolSize(options *redis.Options) reflect.Value {
	return reflect.ValueOf(options).Elem().FieldByName("PipelinePoolSize")
}

func needPipelinePool(t *testing.T) {
	if !pipelinePoolSize(&redis.Options{}).IsValid() {
		t.Skip("this go-redis has no separate pool for pipelines; make test uses a newer one")
	}
}

func isFull(client *redis.Client) bool {
	pool := client.PoolStats()
	return pool.IdleConns == 0 && int(pool.TotalConns) >= client.Options().PoolSize
}

// busyClient returns a client whose main pool has one connection, which is in use until release is
// called. Where go-redis has that option, pipelines is its PipelinePoolSize.
func busyClient(t *testing.T, server *redistest.Server, pipelines int64) (client *redis.Client, release func() error) {
	options := &redis.Options{Addr: server.Addr(), PoolSize: 1, ReadTimeout: await.Timeout}
	if size := pipelinePoolSize(options); size.IsValid() {
		size.SetInt(pipelines)
	}
	client = redis.NewClient(options)
	t.Cleanup(func() { _ = client.Close() })
	conn := client.Conn()
	must.Succeed(t, conn.Ping(t.Context()).Err())
	return client, conn.Close
}

func TestStoreReportsExhaustedPool(t *testing.T) {
	t.Parallel()
	client, release := busyClient(t, redistest.Start(t), -1) // pipelines share the main pool
	store := redisstore.New(client)
	if n := store.ExhaustedPoolSize(); n != 1 {
		t.Errorf("ExhaustedPoolSize() = %d while the only connection is in use, want 1", n)
	}
	must.Succeed(t, release())
	if n := store.ExhaustedPoolSize(); n != 0 {
		t.Errorf("ExhaustedPoolSize() = %d after the connection was returned, want 0", n)
	}
}

func TestStoreReportsPoolsExhaustedByBlockingPipelines(t *testing.T) {
	needPipelinePool(t)
	t.Parallel()
	var readers sync.WaitGroup
	defer readers.Wait()
	client, _ := busyClient(t, redistest.Start(t), 0)
	defer client.Close()
	store := redisstore.New(client)
	for range 10 { // finished round trips must not count as the cause
		_, err := store.Read(t.Context(), contract.Candidate{Key: "jobs"})
		must.Succeed(t, err)
	}
	for range 10 { // the default PipelinePoolSize
		readers.Go(func() {
			_, _ = client.Pipelined(t.Context(), func(p redis.Pipeliner) error { return p.BLPop(t.Context(), 0, "an empty queue").Err() })
		})
	}
	await.That(t, "both pools to be exhausted", func() bool { return store.ExhaustedPoolSize() == 1 })
}

func TestF34HungRedisIsNotBlamedOnThePool(t *testing.T) {
	needPipelinePool(t)
	t.Parallel()
	for name, pipelines := range map[string]int64{"a free connection": 0, "the election fills the pool for pipelines": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			client, _ := busyClient(t, server, pipelines)
			server.Pause()
			defer server.Resume()

			ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
			defer cancel()
			failures := make(chan error, 1)
			observer := leaderelection.ObserverFunc(func(event leaderelection.Event) {
				if event.Kind == leaderelection.AttemptFailed && ctx.Err() == nil {
					failures <- event.Err
					cancel()
				}
			})
			config := leaderelection.NewConfig("jobs")
			config.LockTTL, config.HeartbeatInterval = 3*time.Second, time.Second
			election, err := leaderelection.New(redisstore.New(client), config,
				leaderelection.WithObserver(observer), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
			must.Succeed(t, err)
			must.Succeed(t, election.Start(ctx))
			if len(failures) == 0 {
				t.Fatal("no attempt failed, want one to time out")
			}
			if got := fmt.Sprint(<-failures); strings.Contains(got, "pool") || !strings.Contains(got, "no response from the store") {
				t.Errorf("got the error %q, want it to blame the server and not the pool", got)
			}
		})
	}
}
