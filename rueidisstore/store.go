// Package rueidisstore keeps elections in Redis, by way of rueidis.
//
// It shares keys, scripts and rules with redisstore, so candidates with either may take part
// in the same election. One Store serves any number of elections over one client: of one
// server, Sentinel or a Cluster. It adds one subscription to the client's connections, however
// many elections there are. It needs Redis 6.2 or newer, with permission to run scripts and, if
// possible, INFO (see the project's docs/redis.md).
//
// The client's options matter:
//
//   - Set ConnWriteTimeout and Dialer.Timeout to about a HeartbeatInterval. rueidis gives up
//     a silent connection after that time, by default after 10 s. All calls share a few
//     connections, and fail until then.
//   - With Sentinel, set Sentinel.TopologyRefreshInterval. Without it, rueidis stays with a
//     demoted primary if it misses one message of Sentinel.
//   - If the address is a name that may lead to another server, set ConnLifetime to half a
//     LockTTL. Without it, rueidis stays with the old server for ever. With
//     DisableAutoPipelining, it does so even with ConnLifetime.
//   - Set DisableCache, unless something else uses the cache. Redis then needs no CLIENT
//     TRACKING.
//   - Leave ReplicaOnly unset, and let SendToReplicas answer false for EVALSHA and EVAL. A
//     replica refuses the scripts, so nobody would be elected. This package can't check that.
//
// Elections are safe either way. If your program uses Redis heavily, give elections a client
// of their own: renewals wait in line with other commands on the same connection.
package rueidisstore

import (
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/register"
	"github.com/redis/rueidis"
)

// Store keeps elections in Redis. It is safe for concurrent use.
type Store struct {
	*base
}

// base is embedded for its methods, and no field for others.
type base = register.Store

var _ contract.Store = (*Store)(nil)

// New makes a Store over client. Close the client yourself, after the elections have stopped.
// An election whose client is closed returns an error. But if the client has ever failed to connect,
// rueidis may keep reporting that failure instead, and the election keeps retrying.
func New(client rueidis.Client, opts ...Option) *Store {
	return &Store{register.New(redisregister.New(&server{client: client}, opts...))}
}

// Option changes what New makes.
type Option = redisregister.Option

// WithReplicaAcks counts a grant or a renewal only once n replicas have it. Then an old primary
// that is cut off together with its leader can't keep that leading (F14). Use the number of replicas
// less one, and at least 1. redisstore.WithReplicaAcks says more.
//
// Each renewal and bid takes one more round trip, to the replicas and back, and a connection of
// rueidis's blocking pool meanwhile.
func WithReplicaAcks(n int) Option {
	return redisregister.WithReplicaAcks(n)
}
