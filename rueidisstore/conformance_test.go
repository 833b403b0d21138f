package rueidisstore

import (
	"context"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/storetest"
)

func TestMain(m *testing.M) { redistest.Main(m, 16) }

func TestConformance(t *testing.T) {
	t.Parallel()
	client := connect(t, rueidis.ClientOption{InitAddress: []string{redistest.Start(t).Addr()}})
	storetest.Run(t, func(*testing.T) contract.Store { return New(client) })
	storecases.HoldsLargestRecord(t, redisregister.New(&server{client: client}))
}

func TestSurvivesLoss(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	// With a single connection, one successful call shows that the client has reconnected.
	client := connect(t, rueidis.ClientOption{InitAddress: []string{server.Addr()}, PipelineMultiplex: -1})
	storetest.SurvivesLoss(t, func(*testing.T) contract.Store { return New(client) }, func(t *testing.T, _ string) {
		server.RestartEmpty()
		await.Success(t, "a new connection", func() error { return client.Do(t.Context(), client.B().Ping().Build()).Error() })
	})
}

// connect returns a new client, which the test closes.
func connect(t testing.TB, options rueidis.ClientOption) rueidis.Client {
	t.Helper()
	options.DisableCache = true
	client, err := rueidis.NewClient(options)
	must.Succeed(t, err)
	t.Cleanup(client.Close)
	return client
}

// A script's reply must yield the same Go values as with go-redis, and its errors must start with
// the same text, including the ERR prefix.
func TestRepliesMatchGoRedis(t *testing.T) {
	t.Parallel()
	redis := redistest.Start(t)
	ours, theirs := &server{connect(t, rueidis.ClientOption{InitAddress: []string{redis.Addr()}})}, redis.Client(t)
	for _, text := range []string{
		"return {'granted', '1', ''}", "return {1, {'a'}, KEYS[1], ARGV[1]}", "return 'OK'", "return 1",
		"return redis.error_reply('READONLY no')", "return redis.error_reply('ERR unknown command')",
		"return redis.error_reply('ERR AUTH <password> called')",
		"return redis.call('GET')", "return nil",
	} {
		want, wantErr := theirs.Eval(t.Context(), text, []string{"jobs"}, "argument").Result()
		got, err := ours.Eval(t.Context(), redisregister.Eval{Script: text, Keys: []string{"jobs"}, Args: []string{"argument"}})
		if !reflect.DeepEqual(got, want) || (err == nil) != (wantErr == nil) {
			t.Errorf("%s: got %#v, %v; want %#v, %v", text, got, err, want, wantErr)
		}
		if wantErr != nil && text != "return nil" && !strings.HasPrefix(err.Error(), wantErr.Error()) {
			t.Errorf("%s: got error %q, want prefix %q", text, err, wantErr)
		}
	}
}

// rueidis ends a call at its deadline regardless of the network, so calls do not pile up and the
// store never stalls.
func TestF34CallsReturnAtTheirDeadline(t *testing.T) {
	t.Parallel()
	proxy := servertest.NewProxy(t, redistest.StartMini(t).Addr())
	s := &server{connect(t, rueidis.ClientOption{
		InitAddress: []string{proxy.Addr()}, ForceSingleClient: true, ConnWriteTimeout: 3 * time.Second,
	})}
	eval := func(limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		_, err := s.Eval(ctx, redisregister.Eval{Script: "return 1", Keys: []string{"jobs"}})
		return err
	}
	must.Succeed(t, eval(waitTimeout))
	proxy.BlackHole()
	began := time.Now()
	var wg sync.WaitGroup
	for range 40 {
		wg.Go(func() {
			if eval(100*time.Millisecond) == nil {
				t.Error("a call through a black-holed proxy succeeded, want an error")
			}
		})
	}
	wg.Wait()
	if took := time.Since(began); took > waitTimeout {
		t.Errorf("the calls took %v, want at most %v", took, waitTimeout)
	}
	proxy.Restore()
	await.Success(t, "a successful call", func() error { return eval(time.Second) })
}

func TestStopsGrowing(t *testing.T) {
	t.Parallel()
	client := connect(t, rueidis.ClientOption{InitAddress: []string{redistest.Start(t).Addr()}})
	storecases.StopsGrowing(t, redisregister.New(&server{client: client}), 1000)
}

func TestStoppedInstancesLeave(t *testing.T) {
	t.Parallel()
	addr := redistest.Start(t).Addr()
	storecases.StoppedInstancesLeave(t, func() (contract.Store, func()) {
		client := connect(t, rueidis.ClientOption{InitAddress: []string{addr}})
		return New(client), client.Close
	})
}
