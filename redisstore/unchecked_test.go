package redisstore_test

import (
	"bytes"
	"context"
	"log/slog"
	"sync/atomic"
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

// The tests in this file are not parallel, because a process warns only once about an address, and
// all Sentinel clients have the same one.

func TestUncheckedClientWarningNeedsAnUnsafeSetup(t *testing.T) {
	sentinels := redistest.StartSentinels(t, 1)
	primary := sentinels.Servers[0]
	cluster := redistest.StartCluster(t, 1, 1)
	withLifetime := func(lifetime time.Duration) *redis.Client {
		options := primary.Options()
		options.ConnMaxLifetime = lifetime
		return redis.NewClient(options)
	}
	newFailoverClient := func(o *redis.FailoverOptions) *redis.Client { return redisstore.NewFailoverClient(o, nil) }

	for _, test := range []struct {
		name   string
		client redis.UniversalClient
		acks   int
		want   int32
	}{
		{name: "plain client", client: primary.Client(t), want: 1},
		{name: "plain Sentinel client", client: sentinels.Client(t), want: 1},
		{name: "clone", client: redisstore.NewClient(primary.Options(), nil).WithTimeout(time.Minute), want: 1},
		{name: "long lifetime", client: withLifetime(short), want: 1},
		{name: "short lifetime", client: withLifetime(short / 2)},
		{name: "NewClient", client: redisstore.NewClient(primary.Options(), nil)},
		{name: "NewFailoverClient", client: redistest.FailoverClientFrom(t, sentinels.Options(), newFailoverClient)},
		{name: "copy of a Sentinel client", client: redisstore.NewClient(sentinels.Client(t).Options(), nil)},
		{name: "NewClusterClient", client: redisstore.NewClusterClient(cluster.Options(), nil)},
		{name: "plain Cluster client", client: cluster.Client(t)},
		{name: "acknowledged leases", client: primary.Client(t), acks: 1},
	} {
		stores := storeWithClient(t, test.client, redisstore.WithReplicaAcks(test.acks))
		t.Run(test.name, func(t *testing.T) {
			redisstore.ForgetWarnings()
			var warnings clientWarnings
			warnings.leadOnce(t, stores.another())
			warnings.leadOnce(t, stores.another())
			warnings.expect(t, test.want)
		})
	}
}

func TestUncheckedClientWarningNeedsAReplica(t *testing.T) {
	redisstore.ForgetWarnings()
	primary := redistest.Start(t, instantSync)
	store := redisstore.New(primary.Client(t))
	var warnings clientWarnings
	warnings.leadOnce(t, store)
	warnings.expect(t, 0)

	redistest.Start(t).Follow(primary)
	// A bid without an election, such as the doctor's, has no log and must not use up the warning.
	probe := contract.Candidate{Key: "probe", ID: "doctor", TTL: short}
	_, err := store.Acquire(t.Context(), contract.Bid{Candidate: probe, Claim: newClaim()})
	must.Succeed(t, err)
	warnings.leadOnce(t, store)
	warnings.expect(t, 1)
}

// clientWarnings is a log destination that counts the warnings about an unchecked client.
type clientWarnings struct{ count atomic.Int32 }

func (w *clientWarnings) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(`level=WARN msg="if a replica of this Redis is promoted`)) {
		w.count.Add(1)
	}
	return len(line), nil
}

// leadOnce runs a new election that logs to w, until its first term starts.
func (w *clientWarnings) leadOnce(t *testing.T, store contract.Store) {
	t.Helper()
	config := leaderelection.NewConfig("jobs")
	config.LockTTL = short
	config.HeartbeatInterval = short / 5
	config.RetryInterval = short / 5
	election, err := leaderelection.New(store, config, leaderelection.WithLogger(slog.New(slog.NewTextHandler(w, nil))))
	must.Succeed(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	must.Succeed(t, election.Lead(ctx, func(context.Context) error {
		cancel()
		return nil
	}))
	must.Be(t, ctx.Err(), context.Canceled)
}

func (w *clientWarnings) expect(t *testing.T, want int32) {
	t.Helper()
	await.That(t, "the warning about the client", func() bool { return w.count.Load() >= want })
	if got := w.count.Load(); got != want {
		t.Errorf("got %d warnings about the client, want %d", got, want)
	}
}
