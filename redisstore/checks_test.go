package redisstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/planned"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/redisstore"
)

func TestOnlyASentinelClientThatCannotBeCheckedIsRefused(t *testing.T) {
	t.Parallel()
	const nowhere = "127.0.0.1:1"
	failover := func() *redis.FailoverOptions {
		return &redis.FailoverOptions{MasterName: "main", SentinelAddrs: []string{nowhere}}
	}
	closing := func(client *redis.Client) *redis.Client {
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	ours := closing(redisstore.NewFailoverClient(failover(), nil))
	own := closing(redis.NewFailoverClient(failover()))
	single := closing(redis.NewClient(&redis.Options{Addr: nowhere}))
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{nowhere}})
	defer cluster.Close()
	routing := redis.NewFailoverClusterClient(failover())
	defer routing.Close()
	type embedding struct{ *redis.Client }

	for _, test := range []struct {
		name      string
		client    redis.UniversalClient
		isRefused bool
	}{
		{name: "NewFailoverClient", client: ours},
		{name: "one address", client: single},
		{name: "one address, wrapped", client: wrappedClient{single}},
		{name: "a Cluster", client: cluster},
		{name: "a Cluster, wrapped", client: wrappedClient{cluster}},
		{name: "the program's own", client: own, isRefused: true},
		{name: "a copy", client: closing(redisstore.NewClient(own.Options(), nil)), isRefused: true},
		{name: "a clone", client: ours.WithTimeout(time.Minute), isRefused: true},
		{name: "embedded", client: embedding{ours}, isRefused: true},
		{name: "wrapped", client: wrappedClient{ours}, isRefused: true},
		{name: "wrapped opaquely", client: opaqueClient{ours}, isRefused: true},
		{name: "routing to replicas", client: routing, isRefused: true},
	} {
		_, err := leaderelection.New(redisstore.New(test.client), nil)
		if got := err != nil && strings.Contains(err.Error(), "redisstore.NewFailoverClient"); got != test.isRefused {
			t.Errorf("%s: New returned %v, want a refusal: %t", test.name, err, test.isRefused)
		}
	}
}

func TestCopyOfASentinelClientIsRefusedWithAnyOption(t *testing.T) {
	t.Parallel()
	original := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "main"})
	defer original.Close()
	copied := redisstore.NewClient(original.Options(), nil)
	defer copied.Close()
	for name, client := range map[string]redis.UniversalClient{
		"plain":            copied,
		"cloned":           copied.WithTimeout(time.Minute),
		"wrapped":          wrappedClient{copied},
		"wrapped opaquely": opaqueClient{copied},
	} {
		for _, option := range []redisstore.Option{redisstore.WithReplicaAcks(1), redisstore.WithIgnoreReplicas()} {
			_, err := leaderelection.New(redisstore.New(client, option), nil)
			if err == nil || !strings.Contains(err.Error(), "redisstore.NewFailoverClient") {
				t.Errorf("%s: New returned %v, want an error that names the constructor", name, err)
			}
		}
	}
}

// Only the hook adds TLS, so a check that bypassed it would fail.
func TestF13OwnClientIsCheckedThroughItsHooksAndIsNotMoved(t *testing.T) {
	t.Parallel()
	certificates := redistest.WithCertificates(redistest.NewCertificates(t))
	old := redistest.Start(t, certificates, instantSync)
	promoted := redistest.Start(t, certificates)
	promoted.Follow(old)
	address := servertest.NewProxy(t, old.Addr())
	client := redis.NewClient(&redis.Options{Addr: address.Addr(), ReadTimeout: time.Minute})
	defer client.Close()
	hook := dialCounter{tls: old.TLSConfig()}
	hook.tls.ServerName = "127.0.0.1"
	client.AddHook(&hook)
	must.Succeed(t, client.Ping(t.Context()).Err())
	renew := planned.StartChecks(t, redisstore.New(client))

	promoted.Promote()
	address.Redirect(promoted.Addr())
	await.Success(t, "a renewal while the new primary is unused", renew)
	planned.StartChecks(t, redisstore.New(promoted.Client(t)))
	await.That(t, "a refusal", func() bool {
		err := renew()
		return err != nil && strings.Contains(err.Error(), "new connections lead to another primary")
	})

	must.Succeed(t, client.Set(t.Context(), "own", "value", 0).Err())
	must.Succeed(t, old.Client(t).Get(t.Context(), "own").Err())
}

func TestF14WrappedClientIsChecked(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, instantSync)
	replica := redistest.Start(t)
	replica.Follow(primary)
	address := servertest.NewProxy(t, primary.Addr())
	client := redis.NewClient(&redis.Options{Addr: address.Addr(), ReadTimeout: time.Minute})
	defer client.Close()
	renew := planned.StartChecks(t, redisstore.New(&wrappedClient{wrappedClient{client}}))

	address.Redirect("127.0.0.1:1")
	replica.Kill()
	await.That(t, "a refusal", func() bool {
		err := renew()
		return err != nil && strings.Contains(err.Error(), "could not be confirmed")
	})
	address.Redirect(primary.Addr())
	await.Success(t, "a renewal", renew)
}

// An opaqueClient hides the client that it wraps.
type opaqueClient struct{ ownInterface }

type ownInterface interface{ redis.UniversalClient }

// Such a wrapper offers no way to open a connection, but its replies still show a silent replica.
func TestF14OpaqueClientStopsOnlyWhileTheReplicaIsSilent(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t, instantSync)
	replica := redistest.Start(t)
	replica.Follow(primary)
	renew := planned.StartChecks(t, redisstore.New(opaqueClient{primary.Client(t)}))

	replica.Pause()
	await.That(t, "a refusal", func() bool {
		err := renew()
		return err != nil && strings.Contains(err.Error(), "silent")
	})
	replica.Kill()
	await.Success(t, "a renewal", renew)
}
