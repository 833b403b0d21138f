package redisstore

import (
	"cmp"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/redisclient"
	"github.com/redis/go-redis/v9"
)

// NewClient is like [redis.NewClient], but fills in the options that let elections recover quickly
// from network faults. Pass the client to [New], and close it after all elections have stopped. Use
// another client for the program's own commands, which may need longer timeouts.
//
// config is the configuration of the client's elections, or nil for the default timing. If the
// elections differ, pass the one with the longest intervals. NewClient copies its arguments, so
// later changes to their fields have no effect. It sets these options, unless you have set them:
//
//   - ContextTimeoutEnabled, so that a call to an unresponsive server ends at the election's
//     deadline instead of after ReadTimeout.
//   - ConnMaxIdleTime to half of LockTTL, and at least 2s more than HeartbeatInterval and
//     RetryInterval. Otherwise each pooled connection that a firewall has dropped costs a timeout.
//   - DialerRetries to 1, so that the log shows why dialing fails instead of only "context deadline
//     exceeded".
//
// Don't disable ReadTimeout, or a few silent connections can block the bids of all elections for
// 30s.
//
// If your service fails over by changing a DNS record, also set ConnMaxLifetime to half of LockTTL,
// so that the leader reaches the new primary before another leader is elected. Leave it unset
// otherwise, because a leader that cannot reconnect in time loses its term. One lost DNS query, a
// server at maxclients or an overloaded machine can cause that.
func NewClient(options *redis.Options, config *leaderelection.Config) *redis.Client {
	o := *options
	o.ContextTimeoutEnabled = true
	o.ConnMaxIdleTime = cmp.Or(o.ConnMaxIdleTime, redisclient.MaxIdleTime(config))
	o.DialerRetries = cmp.Or(o.DialerRetries, redisclient.DialerRetries)
	return redis.NewClient(&o)
}

// NewFailoverClient is like [NewClient], but for Sentinel. It sets two more options, without which
// an unresponsive sentinel can hide the new primary for 45s:
//
//   - ReadTimeout to 500ms.
//   - Dialer to one that uses TLSConfig and gives up on an address after 1s, or after a fifth of
//     DialTimeout if that is longer. If you set your own Dialer, give it such a timeout.
//
// Don't shorten DialTimeout, which limits the whole search for the primary. Leave ReplicaOnly unset,
// because replicas reject the scripts.
func NewFailoverClient(options *redis.FailoverOptions, config *leaderelection.Config) *redis.Client {
	o := *options
	o.ContextTimeoutEnabled = true
	o.ConnMaxIdleTime = cmp.Or(o.ConnMaxIdleTime, redisclient.MaxIdleTime(config))
	o.DialerRetries = cmp.Or(o.DialerRetries, redisclient.DialerRetries)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, redisclient.SentinelReadTimeout)
	if o.Dialer == nil {
		// go-redis leaves a sentinel only if four attempts have failed within DialTimeout.
		timeout := max(redisclient.NodeDialTimeout, o.DialTimeout/5)
		o.Dialer = redis.NewDialer(&redis.Options{DialTimeout: timeout, TLSConfig: o.TLSConfig})
	}
	return redis.NewFailoverClient(&o)
}

// NewClusterClient is like [NewClient], but for a Cluster. It also sets DialTimeout to 1s, so that
// an unreachable node leaves time to try the next one.
//
// Allow COMMAND in the ACL, or go-redis queries every node, even a dead one, before each script.
func NewClusterClient(options *redis.ClusterOptions, config *leaderelection.Config) *redis.ClusterClient {
	o := *options
	o.ContextTimeoutEnabled = true
	o.ConnMaxIdleTime = cmp.Or(o.ConnMaxIdleTime, redisclient.MaxIdleTime(config))
	o.DialerRetries = cmp.Or(o.DialerRetries, redisclient.DialerRetries)
	o.DialTimeout = cmp.Or(o.DialTimeout, redisclient.NodeDialTimeout)
	return redis.NewClusterClient(&o)
}
