// Package redisfence rejects late writes to Redis, that is, writes whose term is lower than the
// highest term that a fence has seen. The fence is a key in the same Redis. Each write runs as a
// script that compares the terms and writes atomically.
//
//	guard := redisfence.New(client, "{report}:fence")
//	err := guard.Set(ctx, "{report}:latest", text, 0) // inside the work function passed to Lead
//
// The fence and the keys that it guards must share a hash tag (the part in braces), so that Redis
// Cluster keeps them in the same slot. One fence can guard any number of keys, but must be used
// with only one election.
//
// The Redis user needs permission for EVALSHA and EVAL, for GET and SET on the fence, and for the
// commands that your scripts run.
//
// # Limitations
//
// In addition to the limitations of package [fence]:
//
//   - Redis can lose the fence together with the data that it guards, in a restart without
//     persistence or a failover to a replica that missed the last writes. An old term is then
//     accepted again until the new leader has written once. Acknowledged writes can also be lost in
//     a failover. If that is unacceptable, use a database that writes to disk before it
//     acknowledges.
//   - The fence must never expire or be evicted, so don't keep it in a Redis that is a cache. After
//     the fence is deleted, any term is accepted.
//   - An old primary that is partitioned can accept late writes. They are discarded when it rejoins
//     as a replica, but its readers see them until then.
//   - A fence in one Redis does not protect keys in another.
//   - Pipelines and MULTI bypass the guard. Put commands that belong together into one script.
//   - go-redis resends a command if the reply is lost. For a script that must not run twice, such
//     as one that pushes to a list, use a client with MaxRetries set to -1. After a connection
//     error, it is then unknown whether the script ran.
package redisfence

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/leaderelection/fence"
	"github.com/redis/go-redis/v9"
)

// Guard performs Redis writes that are protected by one fence. It is safe for concurrent use.
type Guard struct {
	client redis.UniversalClient
	key    string
}

// New returns a Guard that stores its fence under key, which must not be used for anything else.
// The client can be connected to a single server, Sentinel or a Cluster, and the caller remains
// responsible for closing it. With a [redis.Ring], every call returns an error, because a Ring can
// remap keys to a server that does not have the fence.
func New(client redis.UniversalClient, key string) *Guard {
	return &Guard{client: client, key: key}
}

var (
	//go:embed scripts/set.lua
	setLua string

	checkScript = NewScript("return 1")
	setScript   = NewScript(setLua)
)

// Check verifies that the term in ctx is at least the highest term that the fence has seen, and
// records it as the highest. It writes nothing else. If your work reads before it writes, call
// Check at the start of the term, so that an earlier leader cannot change the data after you have
// read it.
//
// It returns a [*fence.StaleError], which matches [fence.ErrStale], if the fence has seen a higher
// term, [fence.ErrNoTerm] if ctx carries no term, or an error from the client.
func (g *Guard) Check(ctx context.Context) error {
	return checkScript.Run(ctx, g, nil).Err()
}

// Set writes value to key, like the SET command, unless the term in ctx is lower than the highest
// term that the fence has seen. It returns the same errors as [Guard.Check]. After an error from
// the client, the value may or may not have been written.
//
// The value can be any type that go-redis can send: a string, []byte, number or
// encoding.BinaryMarshaler. The key expires after ttl, rounded up to a whole millisecond. A ttl of
// 0 means no expiry, and [redis.KeepTTL] keeps the key's current expiry.
func (g *Guard) Set(ctx context.Context, key string, value any, ttl time.Duration) error {
	args := []any{value}
	switch {
	case ttl == redis.KeepTTL:
		args = append(args, "KEEPTTL")
	case ttl < 0:
		return fmt.Errorf("redisfence: negative ttl %v for key %q: use 0 for no expiry, or redis.KeepTTL", ttl, key)
	case ttl > 0:
		milliseconds := (ttl-1)/time.Millisecond + 1
		args = append(args, "PX", int64(milliseconds))
	}
	return setScript.Run(ctx, g, []string{key}, args...).Err()
}

// check returns an error if the client, the fence's key or the given keys are invalid, so that a
// script using them could never succeed.
func (g *Guard) check(keys []string) error {
	switch client := g.client.(type) {
	case nil:
		return errors.New("redisfence: New needs a client, such as redis.NewClient(options)")
	case *redis.Ring:
		return errors.New("redisfence: redis.Ring is not supported, because it can remap keys to a server that does not have the fence: use a single server, Sentinel or Cluster")
	case *redis.Client:
		if client == nil {
			return errors.New("redisfence: the client is a nil *redis.Client")
		}
	case *redis.ClusterClient:
		if client == nil {
			return errors.New("redisfence: the client is a nil *redis.ClusterClient")
		}
	}
	if g.key == "" {
		return errors.New(`redisfence: the fence key is empty: pass a key to New, such as "{report}:fence"`)
	}
	if slices.Contains(keys, g.key) {
		return fmt.Errorf("redisfence: cannot write to %q, which is the fence itself: use another key", g.key)
	}
	return nil
}

// explain converts a Redis error into one that describes what happened or what to change. It
// returns unrecognized errors unchanged.
func (g *Guard) explain(err error, keys []string, term int64) error {
	text := err.Error()
	if number, found := strings.CutPrefix(text, "STALETERM "); found {
		if highest, parseErr := strconv.ParseInt(number, 10, 64); parseErr == nil {
			return &fence.StaleError{Resource: g.key, Term: term, Highest: highest}
		}
		text = "BADFENCE it holds " + number
	}
	if reason, found := strings.CutPrefix(text, "BADFENCE "); found {
		return fmt.Errorf("redisfence: the key %q cannot be used as a fence: %s: nothing was written; pass another key to New, because this one may belong to another program (%w)", g.key, reason, err)
	}
	if strings.Contains(text, "CROSSSLOT") {
		return fmt.Errorf("redisfence: the fence %q and the keys %q are in different Redis Cluster slots: give them the same hash tag, such as {report}:fence and {report}:latest: %w", g.key, keys, err)
	}
	return err
}
