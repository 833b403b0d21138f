package doctor

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"
)

var mixedAddress = cause{
	why: "this address leads to both a primary and a replica, so requests fail at random (READONLY)",
	do: "use an address that leads only to the primary, " +
		"or a redis+sentinel:// URL with the Sentinels' port (26379 by default)",
}

// addressSamples is how many connections are opened to test an address. If a load balancer chooses
// randomly between a primary and one replica, the test misses that in one of 4,096 runs, in which
// every connection reaches the same server. On a slow network, the test times out after fewer
// connections.
const addressSamples = 12

// checkAddress adds a warning to the topology check if the URL's address leads to servers with
// different roles, as the main Service of a Helm chart with Sentinel does. [Examine] gives most
// checks one shared time limit. checkAddress must run after those checks, because its many logins
// would use up that time on a slow link.
func (t *redisTarget) checkAddress(ctx context.Context, results []Result) {
	topology := slices.IndexFunc(results, func(r Result) bool { return r.Check == "topology" })
	isReplicated := t.info["role"] == "slave" || t.info["slave0"] != ""
	if topology >= 0 && t.hasOneAddress() && isReplicated && t.reachesOtherRole(ctx) {
		results[topology].addProblem(Warn, badAddress, mixedAddress)
	}
}

// reachesOtherRole reports whether a new connection reaches another server than the first connection
// did, with another role. It opens one connection at a time, because the server may have few to spare.
func (t *redisTarget) reachesOtherRole(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	for range addressSamples {
		client := redis.NewClient(t.connectionOptions(t.node.Options().DB))
		info := parseInfo(client.Info(ctx).Val())
		_ = client.Close()
		if info["role"] == "" {
			return false
		}
		// A different role is not enough, because a failover can change the role of the same
		// server.
		isOtherServer := info["run_id"] != t.info["run_id"]
		if isOtherServer && info["role"] != t.info["role"] {
			return true
		}
	}
	return false
}
