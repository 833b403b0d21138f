package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/redisregister"
)

const infoRemedy = "let the user run INFO: ACL SETUSER %s +info"

// server says which server it is, beside what docs/redis.md has of it.
func server(_ context.Context, e *target, r *Result) {
	version := e.info["redis_version"]
	name, own := kindOf(e.info)
	if own != "" {
		r.note("%s %s, which speaks for Redis %s", name, own, version)
	} else {
		r.note("%s %s", name, version)
	}
	var major, minor int
	switch _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); {
	case err != nil:
		r.warn("it doesn't tell a version", "see in docs/redis.md what is needed")
	case major < 6 || major == 6 && minor < 2:
		r.fail("elections need 6.2", "upgrade Redis")
	case e.info["role"] == "active-replica":
		r.fail("with active replication it has two histories, and two leaders", "turn active-replica off")
	case name == redisSoftware:
		r.warn("its scripts can't ask whether it has lost data, so each new election begins after a LockTTL", "nothing: see docs/redis.md")
	case name != "Redis" && name != "Valkey" && name != "KeyDB":
		r.warn("a reimplementation, on which elections were never tried", "see that the checks below are OK, and in docs/redis.md what else is needed")
	default:
		r.note("elections are tested on Redis 7.0, 7.4 and 8.0, and on Valkey 8.1 and 9.1")
	}
}

const redisSoftware = "Redis Software or Redis Cloud"

// kinds are the servers that say in INFO what they are.
var kinds = []struct{ field, name string }{
	{"valkey_version", "Valkey"},
	{"dragonfly_version", "Dragonfly"},
	{"kvrocks_version", "Kvrocks"},
	{"garnet_version", "Garnet"},
	{"rlec_version", redisSoftware},
}

// kindOf returns which server it is, and its own version if that isn't Redis's.
func kindOf(info map[string]string) (name, version string) {
	for _, kind := range kinds {
		if version := info[kind.field]; version != "" {
			return kind.name, version
		}
	}
	if strings.Contains(info["executable"], "keydb") {
		return "KeyDB", ""
	}
	return "Redis", ""
}

// topology looks whether the client suits what is there, and whether that is whole.
func topology(ctx context.Context, e *target, r *Result) {
	mode := cmp.Or(e.info["redis_mode"], e.info["server_mode"]) // the latter since Valkey 8
	if mode == "" {
		r.warn("which kind of server it is, and whether a primary, is not known: "+reason(cmp.Or(e.infoErr, errInfo)), ifRefused(e.infoErr, fmt.Sprintf(infoRemedy, e.user())))
	}
	if mode == "sentinel" {
		r.fail("this is a Sentinel, which keeps no data", "have the client ask Sentinel for the primary, or give the URL of Redis itself")
		return
	}
	switch {
	case e.isCluster():
		r.note("Cluster")
		clusterHealth(ctx, e, r)
	case mode == "cluster" || e.info["cluster_enabled"] == "1":
		r.fail("a node of a Cluster, and the client asks it alone: it refuses keys of other slots (MOVED), and those of its own after a failover", "use a client of the Cluster: the address of one server is not enough")
	case e.Sentinel != nil:
		r.note("behind Sentinel")
		sentinels(ctx, e, r)
	case mode != "":
		r.note("one server")
	}
	switch e.info["role"] {
	case "slave":
		primary := net.JoinHostPort(e.info["master_host"], e.info["master_port"])
		r.fail("a replica (of "+primary+"): who leads may be news to it, so it refuses to tell and grants nothing", "connect to the primary, or by Sentinel or Cluster, whose clients find it")
	case "master":
		r.note("a primary")
	}
}

// clusterHealth is what the node says of its Cluster.
func clusterHealth(ctx context.Context, e *target, r *Result) {
	text, err := e.node.ClusterInfo(ctx).Result()
	if err != nil {
		r.unknown("its state", err, fmt.Sprintf("let the user run CLUSTER INFO: ACL SETUSER %s +cluster|info", e.user()))
		return
	}
	state := fieldsOf(text)
	r.note("of %s primaries", state["cluster_size"])
	if state["cluster_state"] != "ok" {
		r.fail("its state is "+state["cluster_state"], "see with CLUSTER NODES which nodes are missing")
	}
	if missing := redisregister.Slots - int(r.number(state["cluster_slots_ok"])); missing > 0 {
		r.warn(fmt.Sprintf("%d slots have no node that works", missing), "see with redis-cli --cluster check which, and repair them")
	}
	timeout, err := e.nodeTimeout()
	if err != nil {
		r.unknown("how long it takes to fail over", err, "see that cluster-node-timeout is below LockTTL/3")
		return
	}
	if e.settings["cluster-require-full-coverage"] == "yes" {
		r.note("cluster-require-full-coverage is yes: one shard without a primary stops the elections on all")
	}
	if timeout > e.Config.LockTTL/3 {
		r.warn(fmt.Sprintf("cluster-node-timeout is %v, above a third of the TTL (%v): leaders lose their terms in a failover", timeout, e.Config.LockTTL), "lower cluster-node-timeout, or lengthen the TTL")
	}
}

// sentinels asks the first one that answers how many there are, and what they would do.
func sentinels(ctx context.Context, e *target, r *Result) {
	var err error
	for _, addr := range e.Sentinel.SentinelAddrs {
		var found map[string]string
		var quorum error
		within(ctx, e.patience/2, func(ctx context.Context) { found, quorum, err = askSentinel(ctx, e.Sentinel, addr) })
		if err == nil {
			judgeSentinels(e, r, found, quorum)
			return
		}
	}
	r.unknown("what Sentinel would do", err, "let the Sentinel user run SENTINEL")
}

func askSentinel(ctx context.Context, o *redis.FailoverOptions, addr string) (primary map[string]string, quorum, err error) {
	sentinel := redis.NewSentinelClient(&redis.Options{
		Addr: addr, Username: o.SentinelUsername, Password: o.SentinelPassword,
		Dialer: o.Dialer, TLSConfig: o.TLSConfig, ContextTimeoutEnabled: true, MaxRetries: -1,
	})
	defer func() { _ = sentinel.Close() }()
	if primary, err = sentinel.Master(ctx, o.MasterName).Result(); err != nil {
		return nil, nil, err
	}
	return primary, sentinel.CkQuorum(ctx, o.MasterName).Err(), nil
}

func judgeSentinels(e *target, r *Result, primary map[string]string, quorum error) {
	others := r.number(primary["num-other-sentinels"])
	r.note("%d Sentinels, a quorum of %s", others+1, primary["quorum"])
	if others+1 < 3 {
		r.warn("with fewer than three Sentinels, the loss of one ends failovers", "run three, on machines of their own")
	}
	if quorum != nil {
		r.warn("a failover is not possible now: "+reason(quorum), "start the Sentinels that are missing")
	}
	if down := time.Duration(r.number(primary["down-after-milliseconds"])) * time.Millisecond; down > e.Config.LockTTL/3 {
		r.warn(fmt.Sprintf("down-after-milliseconds is %v, above a third of the TTL (%v): leaders lose their terms in a failover", down, e.Config.LockTTL),
			fmt.Sprintf("SENTINEL SET %s down-after-milliseconds %d on each, or lengthen the TTL", e.Sentinel.MasterName, (e.Config.LockTTL/3).Milliseconds()))
	}
}
