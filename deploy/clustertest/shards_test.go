package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// shards is the number of shards of the workload's sharded-scheduler.
const shards = 32

func deployShards(t *testing.T, role string) app {
	t.Helper()
	a := app{namespace: newNamespace(t), manifest: role, kind: "deployment", name: "scheduler"}
	for shard := range shards {
		a.elections = append(a.elections, fmt.Sprintf("scheduler/%d", shard))
	}
	a.apply(t, manifest(t, role))
	a.apply(t, onLease(t, "embedded.yaml", "example.com/scheduler:", "example.com/sharded-scheduler:"))
	return a
}

// This test is not parallel, because it measures the load on the whole API server.
func TestShards(t *testing.T) {
	a := deployShards(t, "lease-shards.yaml")
	a.drill(t, "rollout", a.rollout)

	eventually(t, func() error {
		led := map[string]int{}
		for _, steps := range a.timelines(t) {
			led[steps[len(steps)-1].pod]++
		}
		for _, count := range led {
			if count != shards/2 {
				return fmt.Errorf("shards by pod: %v, want %d on each of two pods", led, shards/2)
			}
		}
		return nil
	})
	const leases = `resource="leases"`
	before, start := apiServerMetric(t, "apiserver_request_total", leases), time.Now()
	time.Sleep(2 * lockTTL)
	rate := (apiServerMetric(t, "apiserver_request_total", leases) - before) / time.Since(start).Seconds()
	watches := apiServerMetric(t, "apiserver_longrunning_requests", leases, `verb="WATCH"`)
	t.Logf("with %d shards on two pods, Leases get %.0f requests per second and %.0f watches", shards, rate, watches)
}

// lease.yaml covers only one Lease. The error must lead the user to the role that shards need.
func TestShardsWithTheWrongRole(t *testing.T) {
	t.Parallel()
	a := deployShards(t, "lease.yaml")
	eventually(t, func() error {
		// The workload prints the error of sharding.Lead as its last line.
		logs := readLogs(t, string(a.namespace), "tail -q -n 1")
		if !strings.Contains(logs, "lease-shards.yaml") {
			return fmt.Errorf("the logs end with %q, want an error that names lease-shards.yaml", logs)
		}
		return nil
	})
}
