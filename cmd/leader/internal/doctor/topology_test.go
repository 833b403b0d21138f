package doctor

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
)

// examineWhole examines a Cluster again that a busy machine had fail for a moment.
func examineWhole(t *testing.T, cluster *redistest.Cluster) (found findings) {
	t.Helper()
	for range 3 {
		found = examine(t, cluster.Client(t))
		if text := fmt.Sprint(found.of); !strings.Contains(text, "its state is fail") && !strings.Contains(text, "CLUSTERDOWN") { // not every user may ask for its state
			break
		}
		cluster.AwaitHealth()
	}
	return found
}

func TestCluster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3, 1)
	found := examineWhole(t, cluster)
	found.allAreOK()
	found.is("topology", OK, "Cluster", "of 3 primaries", "cluster-require-full-coverage is yes", "a primary")
	found.is("replication", OK, "cut off refuses writes before", "2s")
	found.is("reachable", OK, cluster.PrimaryOf(lock).Addr())
	for _, node := range cluster.Nodes() {
		if left := node.Client(t).Keys(t.Context(), "*").Val(); len(left) != 0 {
			t.Errorf("it leaves %q behind", left)
		}
	}

	cluster.PrimaryOf(lock).Client(t).ConfigSet(t.Context(), "cluster-node-timeout", "15000")
	found = examineWhole(t, cluster)
	found.is("topology", Warn, "cluster-node-timeout is 15s", "a third of the TTL")
	found.is("replication", Warn, "two may lead for up to 6s") // as docs/redis.md has it

	found = examine(t, cluster.OtherPrimary(lock).Client(t))
	found.is("topology", Fail, "a node of a Cluster", "use a client of the Cluster")
	found.is("election", Warn, "MOVED")
}

func TestSentinel(t *testing.T) {
	t.Parallel()
	sentinels := redistest.StartSentinels(t, 2)
	p := Options{Client: sentinels.Client(t), Sentinel: sentinels.Options(), Config: config()}
	found := examineWith(t, p, unseen)
	found.allAreOK("replication", "election")
	found.is("topology", OK, "behind Sentinel", "3 Sentinels, a quorum of 2", "a primary")
	found.is("replication", Warn, "2 replica(s)", "WithReplicaAcks")

	p.Client, p.Config.LockTTL = sentinels.Client(t), 2*time.Second
	examineWith(t, p, unseen).is("topology", Warn, "down-after-milliseconds is 1s", "down-after-milliseconds 666")

	p.Client, p.Sentinel = sentinels.Client(t), &redis.FailoverOptions{MasterName: p.Sentinel.MasterName, SentinelAddrs: []string{"127.0.0.1:1"}}
	examineWith(t, p, unseen).is("topology", Warn, "what Sentinel would do is not known", "refused")

	gone := redis.NewFailoverClient(p.Sentinel)
	t.Cleanup(func() { _ = gone.Close() })
	examineWith(t, Options{Client: gone, Sentinel: p.Sentinel, Config: config()}, unseen).is("reachable", Fail, "all sentinels", "refused", "see that the Sentinels run")

	one := as(t, &redis.Options{Addr: sentinels.Options().SentinelAddrs[0], ContextTimeoutEnabled: true})
	examine(t, one).is("topology", Fail, "this is a Sentinel")
}

func TestWhatSentinelSays(t *testing.T) {
	t.Parallel()
	e, r := newTarget(Options{Client: nobody(t), Sentinel: &redis.FailoverOptions{MasterName: "it"}}), Result{}
	judgeSentinels(e, &r, map[string]string{"num-other-sentinels": "1", "quorum": "2", "down-after-milliseconds": "1000"}, redis.Nil)
	expect(t, r, Warn, "2 Sentinels, a quorum of 2", "fewer than three", "a failover is not possible now")
}

func TestTLS(t *testing.T) {
	t.Parallel()
	own := redistest.NewCertificates(t) // which are for a day
	server := redistest.Start(t, redistest.WithCertificates(own))
	encrypted := func(parameters string) redis.UniversalClient {
		files := stores.TLSFiles{CA: own.CAFile, Cert: own.Client.CertFile, Key: own.Client.KeyFile}
		client, err := stores.Location{URL: "rediss://" + server.Addr() + parameters, TLS: files}.OpenRedis()
		must.Succeed(t, err)
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	found := examine(t, encrypted(""))
	found.allAreOK("tls")
	found.is("tls", Warn, "TLS 1.3", "Redis's certificate ends on", "in 23 hours", "its CA CA of TestTLS ends on", "the client's certificate ends on", "renew")
	examine(t, encrypted("?skip_verify=true")).is("tls", Warn, "skip_verify", "--tls-ca")
}

func TestEndsOfCertificates(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	for left, want := range map[time.Duration]struct {
		status Status
		says   string
	}{
		365 * 24 * time.Hour: {OK, "it ends on 2027-05-01"},
		14*24*time.Hour + 1:  {OK, "it ends on 2026-05-15"},
		14 * 24 * time.Hour:  {Warn, "in 14 days"},
		30 * time.Hour:       {Warn, "in 30 hours"},
	} {
		r := Result{Check: "it", Status: OK}
		ends(&r, "it", &x509.Certificate{NotAfter: now.Add(left)}, now)
		expect(t, r, want.status, want.says)
	}
}

func TestPlaintext(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		to   net.Addr
		want Status
	}{
		{&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}, OK},
		{&net.TCPAddr{IP: net.IPv6loopback, Port: 1}, OK},
		{&net.UnixAddr{Name: "/run/redis.sock", Net: "unix"}, OK},
		{&net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 1}, Warn},
	} {
		expect(t, judged(t, nobody(t), encryption, func(e *target) { e.to = test.to }), test.want, test.to.String())
	}
}

func TestWhatIsMadeOfInfo(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		check func(context.Context, *target, *Result)
		info  string
		want  Status
		says  string
	}{
		{server, "redis_version:7.0.15", OK, "tested on Redis 7.0"},
		{server, "redis_version:6.2.0", OK, "Redis 7.0"},
		{server, "redis_version:8.2.1", OK, "Redis 8.2.1"},
		{server, "redis_version:6.0.16", Fail, "need 6.2"},
		{server, "redis_version:5.0.7", Fail, "need 6.2"},
		{server, "redis_version:unstable", Warn, "docs/redis.md"},
		{server, "redis_version:7.2.4 valkey_version:8.1.0", OK, "Valkey 8.1.0"},
		{server, "redis_version:7.4.0 dragonfly_version:df-v1.30.0", Warn, "Dragonfly df-v1.30.0"},
		{server, "redis_version:6.3.4 executable:/usr/bin/keydb-server role:master", OK, "KeyDB"},
		{server, "redis_version:6.3.4 executable:/usr/bin/keydb-server role:active-replica", Fail, "active replication"},

		// Valkey says its mode in its own words.
		{topology, "server_mode:standalone role:master", OK, ""},
		{topology, "server_mode:sentinel role:master", Fail, ""},
		{topology, "server_mode:cluster role:master", Fail, ""},
		{topology, "role:master", Warn, ""},

		{eviction, "maxmemory:0 maxmemory_policy:allkeys-lru evicted_keys:0", OK, "not set"},
		{eviction, "maxmemory:1000 maxmemory_policy:noeviction evicted_keys:0", OK, "nothing is evicted"},
		{eviction, "maxmemory:1000 maxmemory_policy:allkeys-lru evicted_keys:0", Warn, "any key"},
		{eviction, "maxmemory:1000 maxmemory_policy:volatile-lru evicted_keys:0", Warn, "has an expiry"},
		{eviction, "maxmemory:1000 maxmemory_policy:volatile-ttl evicted_keys:0", Warn, "before all else"},
		{eviction, "maxmemory:1000 maxmemory_policy:noeviction evicted_keys:7", Warn, "7 keys were evicted"},

		// Where nobody tells of evictions, one may make two leaders.
		{eviction, "maxmemory:1000 maxmemory_policy:noeviction", OK, "nothing is evicted"},
		{eviction, "maxmemory:1000 maxmemory_policy:allkeys-lru", Fail, "doesn't tell of evictions"},
	} {
		known := func(e *target) { e.info = fieldsOf(strings.ReplaceAll(test.info, " ", "\n")) }
		expect(t, judged(t, nobody(t), test.check, known), test.want, test.says)
	}
}
