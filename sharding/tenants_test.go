package sharding_test

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestTenantsExampleFollowsTheListAndNamesAHungTenant(t *testing.T) {
	inCluster(t, tenantShards, func(c *cluster) {
		var mu sync.Mutex
		var listed []string
		var listErr error
		polling, polled := map[string]bool{}, map[string]bool{}
		release, log := make(chan struct{}), &instance{}
		service := tenantService{
			list: func(context.Context) ([]string, error) {
				mu.Lock()
				defer mu.Unlock()
				return listed, listErr
			},
			poll: func(_ context.Context, tenant string) error {
				mu.Lock()
				if polling[tenant] {
					c.Errorf("two workers poll %s, want one", tenant)
				}
				polling[tenant], polled[tenant] = true, true
				mu.Unlock()
				time.Sleep(3 * time.Second)
				if tenant == "hung" {
					<-release
				}
				mu.Lock()
				defer mu.Unlock()
				delete(polling, tenant)
				return nil
			},
			logger: slog.New(logRecorder{log}),
		}
		c.work = func(ctx context.Context, _ string, shard int) error { return service.leadShard(ctx, shard) }
		expect := func(list string, err error, want string) {
			c.Helper()
			mu.Lock()
			listed, listErr = strings.Fields(list), err
			mu.Unlock()
			time.Sleep(3 * listInterval)
			mu.Lock()
			clear(polled)
			mu.Unlock()
			time.Sleep(listInterval)
			mu.Lock()
			defer mu.Unlock()
			if got := strings.Join(slices.Sorted(maps.Keys(polled)), " "); got != want {
				c.Errorf("with the list %q and the error %v, %q were polled, want %q", list, err, got, want)
			}
		}
		c.grow(1)
		expect("a b c d e f", nil, "a b c d e f")
		c.join()
		expect("b c d e f g", nil, "b c d e f g")
		expect("", errCutOff, "b c d e f g")

		expect("b hung", nil, "b")
		expect("b", nil, "b")
		expect("b hung", nil, "b") // its first worker has not returned
		time.Sleep(pollTimeout)
		if got := log.takeLogsWith("ERROR"); !slices.Equal(got, []string{"ERROR tenant is hung; tenant=hung"}) {
			c.Errorf("the errors are %q, want one about the hung tenant", got)
		}
		close(release)
		c.leave(c.running[0])
		expect("a b hung", nil, "a b hung")
	})
}
