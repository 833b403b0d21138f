package sharding_test

import (
	"context"
	"hash/fnv"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/sharding"
)

// This example runs one worker for each tenant, on exactly one instance, while tenants come and go.
// The number of shards stays fixed, and each tenant belongs to the shard that its name hashes to.
func Example_tenants() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	service := tenantService{
		list: func(context.Context) ([]string, error) {
			names, err := os.ReadFile("tenants.txt") // or query a database
			return strings.Fields(string(names)), err
		},
		poll: func(_ context.Context, tenant string) error {
			log.Println("polling", tenant)
			return nil
		},
		logger: slog.Default(),
	}
	store := memstore.New() // in a real program, a store that all instances share
	if err := sharding.Lead(ctx, store, *leaderelection.NewConfig("tenants"), tenantShards, service.leadShard); err != nil {
		log.Print(err)
	}
}

const (
	tenantShards = 16
	listInterval = 5 * time.Second
	pollInterval = time.Second
	pollTimeout  = 30 * time.Second
)

type tenantService struct {
	list   func(ctx context.Context) ([]string, error)
	poll   func(ctx context.Context, tenant string) error
	logger *slog.Logger
}

func shardOfTenant(tenant string) int {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(tenant))
	return int(hash.Sum32() % tenantShards)
}

// leadShard starts and stops workers to match the shard's tenants. It returns only after all
// workers have, because another instance starts them as soon as it returns.
func (s tenantService) leadShard(ctx context.Context, shard int) error {
	type worker struct {
		stop context.CancelFunc
		done chan struct{}
	}
	workers := map[string]worker{}
	var running sync.WaitGroup
	defer running.Wait()
	for {
		tenants, err := s.list(ctx)
		if err != nil {
			s.logger.Warn("cannot list the tenants; keeping the current ones", "error", err)
		}
		for tenant, w := range workers {
			if err == nil && !slices.Contains(tenants, tenant) {
				w.stop()
			}
			select {
			case <-w.done: // only now may a tenant that has come back get a new worker
				delete(workers, tenant)
			default:
			}
		}
		for _, tenant := range tenants {
			if _, exists := workers[tenant]; !exists && shardOfTenant(tenant) == shard {
				ctx, stop := context.WithCancel(ctx)
				w := worker{stop, make(chan struct{})}
				workers[tenant] = w
				running.Go(func() {
					defer close(w.done)
					s.serve(ctx, tenant)
				})
			}
		}
		if !wait(ctx, listInterval) {
			return nil
		}
	}
}

// serve polls one tenant until ctx is canceled.
//
// Each poll has its own alarm. leaderelection.Progress has only one deadline per shard, so an
// active tenant would hide a hung one.
func (s tenantService) serve(ctx context.Context, tenant string) {
	for ok := true; ok; ok = wait(ctx, pollInterval) {
		alarm := time.AfterFunc(2*pollTimeout, func() { s.logger.Error("tenant is hung", "tenant", tenant) })
		pollCtx, cancel := context.WithTimeout(ctx, pollTimeout)
		if err := s.poll(pollCtx, tenant); err != nil && ctx.Err() == nil {
			s.logger.Warn("poll failed", "tenant", tenant, "error", err)
		}
		cancel()
		alarm.Stop()
	}
}

// wait waits for d, and reports false if ctx is canceled first.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
