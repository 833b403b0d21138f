//go:build linux

package shards

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
)

const trials = 4 // of each situation in TestClocks

// TestClocks measures 32 shards on Redis servers that have their own clocks, with the default
// durations. All situations and versions run at the same time, which takes a few minutes.
func TestClocks(t *testing.T) {
	if *compare == "" {
		t.Skip("needs -compare")
	}
	programs := map[string]string{"now": build(t, releases.Today)}
	for version := range strings.SplitSeq(*compare, ",") {
		programs[version] = buildRelease(t, version)
	}
	var running sync.WaitGroup
	for version, program := range programs {
		for name, measure := range map[string]func(*testing.T, string) string{
			"a stop, then a step": stopAndStep, "crashes on a Cluster whose clocks differ": crashOnCluster,
		} {
			running.Go(func() {
				t.Run(name+" "+version, func(t *testing.T) { fmt.Printf("| %s | %s | %s |\n", name, version, measure(t, program)) })
			})
		}
	}
	running.Wait()
}

// startFleet starts four processes, and returns once they share the shards evenly.
func startFleet(t *testing.T, s server, program string) *fleet {
	f := newFleet(t, s, 32, leaderelection.DefaultLockTTL)
	f.grow(program, 4)
	f.settle()
	return f
}

func (f *fleet) settle() {
	if !f.awaitEven(10 * f.ttl) {
		f.Fatal("the shards are not spread evenly")
	}
	time.Sleep(f.ttl)
}

// stopAndStep steps the clock before the new standbys have sent their first bids. Only the shards
// of the stopped process should move.
func stopAndStep(t *testing.T, program string) string {
	node := redistest.Start(t)
	step := node.DetachClock()
	node.RestartEmpty()
	f := startFleet(t, server{kind: "redis", address: node.Addr()}, program)
	taken := make([]int, 0, trials)
	for range trials {
		loads, _, before := f.loads()
		f.end(0, syscall.SIGTERM)
		time.Sleep(f.ttl * 35 / 100)
		step(3 * f.ttl)
		time.Sleep(f.ttl)
		_, _, after := f.loads()
		taken = append(taken, after-before-loads[0])
		f.join(program, 0)
		f.settle()
	}
	return fmt.Sprint("terms besides those of the stopped instance's shards: ", taken)
}

// crashOnCluster kills one process after another. One node's clock is a minute ahead.
func crashOnCluster(t *testing.T, program string) string {
	cluster := redistest.StartCluster(t, 3, 0, redistest.WithAOF())
	ahead := cluster.Nodes()[0]
	ahead.DetachClock()(time.Minute)
	ahead.RestartKeepingData()
	cluster.AwaitHealth()
	f := startFleet(t, server{kind: "cluster", address: strings.Join(cluster.Options().Addrs, ",")}, program)
	gaps := make([]time.Duration, 0, trials)
	for range trials {
		start := time.Now()
		f.end(0, syscall.SIGKILL)
		time.Sleep(f.ttl * 3 / 2)
		f.mu.Lock()
		_, longest := f.gapsSince(start)
		f.mu.Unlock()
		gaps = append(gaps, longest.Round(100*time.Millisecond))
		f.join(program, 0)
		f.settle()
	}
	slices.Sort(gaps)
	return fmt.Sprint("longest gap after each crash: ", gaps)
}
