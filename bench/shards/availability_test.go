//go:build linux

package shards

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/releases"
)

var compare = flag.String("compare", "", "TestAvailability and TestClocks: the releases to compare with, such as v0.4.0,v0.5.0")

// situation is a row of TestAvailability.
type situation struct {
	name      string
	instances int // that have run for ten LockTTLs when the measurement starts
	run       func(f *fleet, program string)
}

var situations = []situation{
	{"cold start of 4", 0, func(f *fleet, program string) {
		f.grow(program, 4)
		time.Sleep(time.Minute)
	}},
	{"rolling update of 8", 8, (*fleet).rollOut},
	{"1 of 4 crashes once", 4, func(f *fleet, program string) {
		f.crashLoop(program, 1, 1, time.Minute, time.Minute)
	}},
	{"3 of 4 crash after 1 s", 4, func(f *fleet, program string) {
		f.crashLoop(program, 3, 120, time.Second, 1100*time.Millisecond)
	}},
	{"the same with fixed IDs", 4, func(f *fleet, program string) {
		f.fixedIDs = true
		f.crashLoop(program, 3, 120, time.Second, 1100*time.Millisecond)
	}},
	{"1 of 4 crashes after 5 to 20 s", 4, func(f *fleet, program string) {
		f.crashLoop(program, 1, 44, 5*time.Second, 20*time.Second)
	}},
	{"a newcomer while 1 of 3 crashes after 1 s", 3, func(f *fleet, program string) {
		f.crashLoop(program, 1, 20, time.Second, time.Second)
		f.join(program, 0)
		f.running[2], f.running[3] = f.running[3], f.running[2]
		f.crashLoop(program, 1, 30, time.Second, time.Second)
	}},
	{"rollback of 8 after 2 crash five times", 8, func(f *fleet, program string) {
		f.crashLoop(program, 2, 5, 8*time.Second, 8*time.Second)
		f.rollOut(program)
	}},
}

// grow starts processes within a second.
func (f *fleet) grow(program string, by int) {
	for range by {
		f.join(program, 0)
		time.Sleep(time.Second / time.Duration(by))
	}
}

// rollOut replaces one process every five seconds, starting with the oldest.
func (f *fleet) rollOut(program string) {
	for range len(f.running) {
		f.join(program, 0)
		time.Sleep(5 * time.Second)
		f.end(0, syscall.SIGTERM)
	}
	time.Sleep(2 * f.ttl)
}

// crashLoop repeatedly kills the last processes, and restarts them a second later. The lifetimes are
// the same in every run.
func (f *fleet) crashLoop(program string, processes, crashes int, minLife, maxLife time.Duration) {
	random := rand.New(rand.NewPCG(1, 0))
	for range crashes {
		for range processes {
			f.end(len(f.running)-1, syscall.SIGKILL)
		}
		time.Sleep(time.Second)
		for range processes {
			f.join(program, 0)
		}
		time.Sleep(minLife + time.Duration(random.Int64N(int64(maxLife-minLife)+1)))
	}
}

// gapsSince returns the fraction of the time since start in which the average shard had no leader,
// and the longest such gap of any shard. f.mu must be held.
func (f *fleet) gapsSince(start time.Time) (fraction float64, longest time.Duration) {
	now := time.Now()
	var total time.Duration
	for shard := range f.shards {
		ledUntil := start.UnixNano()
		for _, t := range append(f.sortedTerms(shard), &term{start: now.UnixNano()}) {
			gap := time.Duration(max(0, t.start-ledUntil))
			total, longest = total+gap, max(longest, gap)
			ledUntil = max(ledUntil, cmp.Or(t.end, now.UnixNano()))
		}
	}
	return total.Seconds() / float64(f.shards) / now.Sub(start).Seconds(), longest
}

// TestAvailability measures how long 32 shards are without a leader, with the default durations.
// All situations and versions run at the same time, which takes twelve minutes.
func TestAvailability(t *testing.T) {
	if *compare == "" {
		t.Skip("needs -compare")
	}
	programs := map[string]string{"now": build(t, releases.Today)}
	for version := range strings.SplitSeq(*compare, ",") {
		programs[version] = buildRelease(t, version)
	}
	s := startServer(t)
	fmt.Println("| situation | version | time without a leader | longest gap | most on one instance | final loads |")
	var running sync.WaitGroup
	for _, row := range situations {
		for version, program := range programs {
			time.Sleep(time.Second) // a fleet is named after the time
			running.Go(func() {
				t.Run(row.name+" "+version, func(t *testing.T) {
					cells := newFleet(t, s, 32, leaderelection.DefaultLockTTL).measureSituation(program, row)
					fmt.Printf("| %s | %s | %s |\n", row.name, version, cells)
				})
			})
		}
	}
	running.Wait()
}

// measureSituation returns the cells of a row of TestAvailability.
func (f *fleet) measureSituation(program string, row situation) string {
	f.grow(program, row.instances)
	time.Sleep(10 * f.ttl)
	start := time.Now()
	row.run(f, program)
	loads, _, _ := f.loads()
	f.mu.Lock()
	defer f.mu.Unlock()
	fraction, longest := f.gapsSince(start)
	return fmt.Sprintf("%.2f%% | %.1f s | %d | %v", 100*fraction, longest.Seconds(), f.peak, loads)
}
