//go:build linux || darwin

package clientfaults

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

type topology string

const (
	server   topology = "server"
	sentinel topology = "sentinel"
	cluster  topology = "cluster"
)

// A deployment is a set of servers that announce the addresses of their proxies, so that the clients
// can keep their own dialers.
type deployment struct {
	t          *testing.T
	topology   topology
	addrs      []string // for the clients' options
	masterName string   // only with Sentinel
	acks       int

	ignoreReplicas bool

	primary     *redistest.Server
	front       *servertest.Proxy   // to the primary
	replication *servertest.Proxy   // to the primary, for its replica
	others      []*servertest.Proxy // to the sentinels, or to the other Cluster nodes

	failOver       func() // replaces a healthy primary
	freezeMachine  func() // the primary still accepts connections, but never responds
	awaitSuccessor func() // returns once a failed primary has been replaced
}

func deploy(t *testing.T, kind topology, f fault) *deployment {
	d := &deployment{t: t, topology: kind, acks: f.acks, ignoreReplicas: f.ignoreReplicas}
	opts := []redistest.Option{redistest.WithConfig("repl-diskless-sync-delay", "0")}
	if f.tls {
		opts = append(opts, redistest.WithCertificates(redistest.NewCertificates(t)))
	}
	const minUptime = leaderelection.DefaultLockTTL + time.Second // a younger server grants no lease
	aged := time.After(minUptime + time.Second)
	switch kind {
	case server:
		d.startServer(opts)
	case sentinel:
		d.startSentinels(opts)
	case cluster:
		d.startCluster(opts)
	}
	if d.replication == nil {
		d.replication = d.primary.SeparateReplication(d.front)
	}
	<-aged // polling all that time would take CPU time from the other rows
	d.primary.AwaitUptime(minUptime)
	return d
}

// startServer provides one address that moves to a replica, as in a managed service.
func (d *deployment) startServer(opts []redistest.Option) {
	replica := redistest.Start(d.t, opts...)
	d.primary = redistest.Start(d.t, opts...)
	d.front = servertest.NewProxy(d.t, d.primary.Addr())
	d.addrs = []string{d.front.Addr()}
	// The replica bypasses the clients' proxy. If a fault silenced it too, no client would have a lease.
	d.replication = servertest.NewProxy(d.t, d.primary.Addr())
	d.do(replica.Addr(), "REPLICAOF", "127.0.0.1", port(d.replication))

	moveAddress := func() {
		replica.Promote()
		d.front.Redirect(replica.Addr())
	}
	d.freezeMachine = d.primary.Pause
	d.awaitSuccessor = func() {
		time.Sleep(4 * time.Second)
		moveAddress()
	}
	d.failOver = func() {
		moveAddress()
		d.primary.Follow(replica)
	}
}

func (d *deployment) startSentinels(opts []redistest.Option) {
	group := redistest.StartSentinels(d.t, 1, opts...)
	group.DownAfter = 3 * time.Second
	d.primary = group.Servers[0]
	d.front = group.Front()
	d.masterName = group.Options().MasterName
	for _, addr := range group.Options().SentinelAddrs {
		proxy := d.addProxy(addr)
		d.do(addr, "SENTINEL", "CONFIG", "SET", "announce-port", port(proxy))
		// With these defaults of Redis, an old primary accepts writes for about a lease.
		d.do(addr, "SENTINEL", "DEBUG", "publish-period", 2000, "info-period", 10000)
	}

	d.freezeMachine = group.PauseFirstMachine
	d.awaitSuccessor = func() { group.AwaitPrimary(d.primary) }
	d.failOver = func() {
		group.Failover()
		d.awaitSuccessor()
	}
}

// firstShardTag is a hash tag whose slot belongs to the first of three shards.
const firstShardTag = "{b}"

func (d *deployment) startCluster(opts []redistest.Option) {
	nodes := redistest.StartCluster(d.t, 3, 1, append(opts, redistest.QuickFailover)...)
	d.primary = nodes.Shards[0][0]
	for _, node := range nodes.Nodes() {
		announced := port(d.addProxy(node.Addr()))
		d.do(node.Addr(), "CONFIG", "SET", "cluster-announce-port", announced, "cluster-announce-tls-port", announced)
	}
	d.front = d.others[0]
	d.others = d.others[1:]

	replica := nodes.Shards[0][1]
	admin := replica.Client(d.t)
	replicaReports := func(field string) func() bool {
		return func() bool { return strings.Contains(admin.Info(d.t.Context(), "replication").Val(), field+"\r\n") }
	}
	await.That(d.t, "the announced port", replicaReports("master_port:"+port(d.front)))

	d.freezeMachine = d.primary.Pause
	d.awaitSuccessor = func() { await.That(d.t, "a promotion", replicaReports("role:master")) }
	d.failOver = func() {
		d.do(replica.Addr(), "CLUSTER", "FAILOVER")
		d.awaitSuccessor()
	}
}

func (d *deployment) addProxy(target string) *servertest.Proxy {
	proxy := servertest.NewProxy(d.t, target)
	d.others = append(d.others, proxy)
	d.addrs = append(d.addrs, proxy.Addr())
	return proxy
}

func (d *deployment) do(addr string, args ...any) {
	d.t.Helper()
	admin := redis.NewClient(&redis.Options{Addr: addr, TLSConfig: d.primary.TLSConfig(), ReadTimeout: await.Timeout})
	defer admin.Close()
	must.Succeed(d.t, admin.Do(d.t.Context(), args...).Err())
}

func port(p *servertest.Proxy) string {
	_, number, _ := net.SplitHostPort(p.Addr())
	return number
}
