package redisstore

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/go-redis/v9"
)

// Elections returns the sorted names (Config.RedisKeyName) of all elections in the store. It uses
// SCAN, which does not block Redis but is slow on a database with millions of keys.
func (s *Store) Elections(ctx context.Context) ([]string, error) {
	var mu sync.Mutex
	var names []string
	err := s.forEachPrimary(ctx, func(ctx context.Context, node redis.Cmdable) error {
		for cursor := uint64(0); ; {
			keys, next, err := node.ScanType(ctx, cursor, "*"+redisregister.RecordSuffix, 1000, "string").Result()
			if err != nil {
				return err
			}
			found := electionsAmong(ctx, node, keys)
			mu.Lock()
			names = append(names, found...)
			mu.Unlock()
			cursor = next
			if cursor == 0 {
				return nil
			}
		}
	})
	if err != nil {
		err = fmt.Errorf("searching for elections: %w", redisregister.Classify(err))
	}
	slices.Sort(names)
	return slices.Compact(names), err // SCAN can return a key twice
}

// forEachPrimary calls scan for the server, or concurrently for the primaries of a Cluster.
func (s *Store) forEachPrimary(ctx context.Context, scan func(context.Context, redis.Cmdable) error) error {
	cluster, ok := s.server.client.(*redis.ClusterClient)
	if !ok {
		return scan(ctx, s.server.client)
	}
	// Check all primaries first. Otherwise a caller that retries while one is down would scan the
	// others continuously.
	err := cluster.ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error { return node.Scan(ctx, 0, "", 1).Err() })
	if err != nil {
		return err
	}
	return cluster.ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error { return scan(ctx, node) })
}

// electionsAmong returns the elections whose records are among keys. An application's key can be
// named like a record, so the key or its copy must also look like one. An election that cannot be
// read is included, so that a request for it reports the reason.
func electionsAmong(ctx context.Context, node redis.Cmdable, keys []string) (elections []string) {
	pipeline := node.Pipeline()
	reads := map[string]*redis.SliceCmd{}
	for _, key := range keys {
		if name, ok := redisregister.ElectionOf(key); ok {
			reads[name] = pipeline.MGet(ctx, key, redisregister.NamesOf(name).Copy)
		}
	}
	_, _ = pipeline.Exec(ctx) // a read that has failed has no values
	for name, read := range reads {
		if values := read.Val(); len(values) == 0 || slices.ContainsFunc(values, redisregister.HasRecordHeader) {
			elections = append(elections, name)
		}
	}
	return elections
}
