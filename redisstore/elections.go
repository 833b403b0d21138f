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
	search := func(ctx context.Context, node redis.Cmdable) error {
		for cursor := uint64(0); ; {
			keys, next, err := node.ScanType(ctx, cursor, "*"+redisregister.RecordSuffix, 1000, "string").Result()
			if err != nil {
				return fmt.Errorf("searching for elections: %w", redisregister.Classify(err))
			}
			mu.Lock()
			for _, key := range keys {
				if name, ok := redisregister.ElectionOf(key); ok {
					names = append(names, name)
				}
			}
			mu.Unlock()
			cursor = next
			if cursor == 0 {
				return nil
			}
		}
	}
	var err error
	if cluster, ok := s.server.client.(*redis.ClusterClient); ok {
		err = cluster.ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error { return search(ctx, node) })
	} else {
		err = search(ctx, s.server.client)
	}
	slices.Sort(names)
	return slices.Compact(names), err // SCAN can return a key twice
}
