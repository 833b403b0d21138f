package sharding

import (
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// group is one instance's configuration of a group. All waits of this package derive from it.
type group struct {
	config leaderelection.Config
	shards int
}

func (g group) name() string { return g.config.RedisKeyName }
func (g group) self() string { return g.config.InstanceID }

// pollSpacing is the average gap between the followers' bids that a store is expected to sustain.
// An election with many candidates stretches its RetryInterval by the same rule.
const pollSpacing = 10 * time.Millisecond

// beat returns how often a member reads the group's record, 2s by default. It is at most a fifth of
// the LockTTL, so that a dead member can be detected and replaced within two LockTTLs.
func (g group) beat() time.Duration {
	return max(pollSpacing, min(g.config.RetryInterval, g.config.LockTTL/5))
}

// shardRetry returns the RetryInterval of a shard's election. Followers also bid when a lease
// expires, so an interval longer than the LockTTL would save nothing.
func (g group) shardRetry() time.Duration {
	return max(g.config.RetryInterval, min(time.Duration(g.shards)*pollSpacing, g.config.LockTTL))
}

// healthyAfter returns how long a shard's work must run for its earlier failures to be forgotten.
func (g group) healthyAfter() time.Duration { return contract.Probation * g.config.LockTTL }

// startWindow returns how long to wait for further instances after a cold start.
func (g group) startWindow() time.Duration { return g.beat() * 3 / 4 }

// maxBackoff returns the longest time that a shard stays idle after its work has ended immediately.
func (g group) maxBackoff() time.Duration { return 4 * g.beat() }

func (g group) groupConfig() leaderelection.Config {
	config := g.config
	config.RetryInterval = g.beat()
	return config
}

func (g group) shardConfig(shard int) leaderelection.Config {
	config, key := g.config, Key(g.name(), shard)
	config.RedisKeyName, config.RedisInfoKeyName, config.RetryInterval = key, key+":info", g.shardRetry()
	return config
}

// timeouts are the durations that depend on how often members read the group's record. The comments
// give the defaults.
//
// A roll call ([contract.RequestRollCall]) is a request that every member must answer to show that
// it is alive. A member is silent for as long as it has not answered.
type timeouts struct {
	silent    time.Duration // 3s: a member that has not answered a roll call is replaced as a candidate
	headStart time.Duration // 4s: a shard's second candidate waits for its first candidate to bid
	outage    time.Duration // 6s: after this long without a response, leases may have expired
	dead      time.Duration // 8s: a silent member is removed; also the interval between roll calls
	stale     time.Duration // 12s: the number of shards may have changed since the last response
}

// timeouts returns the timeouts of a group. Members are judged by the pace of the slowest, because
// their durations can differ during a rolling update.
func (g group) timeouts(members map[string]contract.Member) timeouts {
	own, ttl := max(g.beat(), time.Duration(len(members))*pollSpacing), g.config.LockTTL
	beat := own
	for _, member := range members {
		beat = max(beat, member.Interval)
	}
	return timeouts{
		silent:    beat * 3 / 2,
		headStart: 2 * beat,
		outage:    max(3*own, ttl/5*3),
		dead:      max(4*beat, ttl/5*4),
		// The number of shards can change only after Operator.Forget, which waits for a LockTTL and
		// two RetryIntervals after a member's last request. This timeout is shorter, so a member
		// that is cut off stops bidding before the number can change.
		stale: ttl + own,
	}
}
