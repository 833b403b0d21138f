package redisstore_test

import (
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/redisstore"
)

func TestNewRejectsInvalidConfiguration(t *testing.T) {
	t.Parallel()
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": "127.0.0.1:1"}})
	t.Cleanup(func() { _ = ring.Close() })
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	t.Cleanup(func() { _ = client.Close() })
	store := redisstore.New(client)
	for _, c := range []struct {
		wantErr string
		store   *redisstore.Store
		config  leaderelection.Config
	}{
		{"needs a client", redisstore.New(nil), leaderelection.Config{}},
		{"nil *redis.Client", redisstore.New((*redis.Client)(nil)), leaderelection.Config{}},
		{"nil *redis.ClusterClient", redisstore.New((*redis.ClusterClient)(nil)), leaderelection.Config{}},
		{"redis.Ring", redisstore.New(ring), leaderelection.Config{}},
		{"WithReplicaAcks(-1)", redisstore.New(client, redisstore.WithReplicaAcks(-1)), leaderelection.Config{}},
		// The scripts accept up to 31 years in milliseconds, and reject larger values as corrupt.
		{"LockTTL", store, leaderelection.Config{LockTTL: math.MaxInt64}},
		{"RetryInterval", store, leaderelection.Config{RetryInterval: math.MaxInt64}},
		{"", store, leaderelection.Config{LockTTL: 10 * 365 * 24 * time.Hour}},
		{"InstanceID", store, leaderelection.Config{InstanceID: strings.Repeat("x", 1025)}},
		{"", store, leaderelection.Config{InstanceID: strings.Repeat("x", 1024)}},
		{"Hostname", store, leaderelection.Config{InstanceID: "a", Hostname: strings.Repeat("x", 1025)}},
		{"RedisInfoKeyName", store, leaderelection.Config{RedisKeyName: "a", RedisInfoKeyName: "{a}:copy"}},
		{"RedisInfoKeyName", store, leaderelection.Config{RedisKeyName: "{a}:b", RedisInfoKeyName: "{a}:b:record"}},
		{"RedisInfoKeyName", store, leaderelection.Config{RedisKeyName: "a", RedisInfoKeyName: "{a}:history"}},
		{"RedisInfoKeyName", store, leaderelection.Config{RedisKeyName: "a", RedisInfoKeyName: "{a}:candidates"}},
	} {
		_, err := leaderelection.New(c.store, &c.config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("New returned %v, want an error containing %q, for config %.99v", err, c.wantErr, c.config)
		}
	}
}
