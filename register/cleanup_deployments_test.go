package register_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// This file simulates deployments in which every process runs one brief term and exits.

var deployments = flag.Uint64("deployments", 100, "the number of seeds of TestBriefProcessesRemoveExpiredRecords")

// retention is how long the record of an unused lock is kept.
const retention = 7 * day

// site is a database that keeps its records until a process removes them.
type site struct {
	*memstore.Register
	t       *testing.T
	records map[string]register.Record
	scans   int
	broken  bool // List fails
}

func newSite(t *testing.T) *site {
	return &site{Register: memstore.NewRegister(), t: t, records: map[string]register.Record{}}
}

func (s *site) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	entry, swapped, err := s.Register.Swap(ctx, key, change)
	switch {
	case swapped && change.Forgets:
		delete(s.records, key)
	case swapped:
		s.records[key] = entry.Record
	}
	return entry, swapped, err
}

func (s *site) List(context.Context, time.Duration) (map[string]register.Record, error) {
	s.scans++
	if s.broken {
		return nil, context.DeadlineExceeded
	}
	return maps.Clone(s.records), nil
}

// lead starts a process and lets it win the named election.
func (s *site) lead(key string) *process {
	s.t.Helper()
	p := join(s.t, s, "A")
	p.bid.Key = key
	p.expect("in "+key, contract.Granted)
	return p
}

func (p *process) announce() {
	p.Helper()
	must.Succeed(p, p.store.Announce(p.Context(), p.held, time.Now()))
}

// run is a process with one brief term.
func (s *site) run(key string) {
	s.t.Helper()
	p := s.lead(key)
	p.announce()
	p.release()
}

// longestUnused returns for how long the oldest record has not been written.
func (s *site) longestUnused() (longest time.Duration) {
	for _, record := range s.records {
		longest = max(longest, time.Since(time.UnixMicro(record.Stamp)))
	}
	return longest
}

// The seed chooses between a few cron jobs and locks with new names. Records of a retired workload
// expire meanwhile, many at once. For some days, the processes crash, or cannot list the records.
func TestBriefProcessesRemoveExpiredRecords(t *testing.T) {
	for seed := range *deployments {
		synctest.Test(t, func(t *testing.T) { deploy(t, seed) })
	}
}

func deploy(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	between := func(low, high time.Duration) time.Duration {
		return low + time.Duration(random.Int64N(int64(high-low)))
	}
	s := newSite(t)
	for i := range random.IntN(40) {
		s.lead(fmt.Sprint("retired", i)).release()
	}
	jobs := random.IntN(3) // 0 for locks
	interval := between(3*time.Hour, day)
	faultStarts := time.Now().Add(between(0, 9*day))
	faultEnds := faultStarts.Add(between(0, 2*day))
	crashes := random.IntN(2) == 0

	const days = 13
	for run := range int(days * day / interval) {
		time.Sleep(interval)
		keys := []string{fmt.Sprint("lock", run)}
		if jobs > 0 {
			keys = []string{fmt.Sprint("first", seed), fmt.Sprint("second", seed)}[:jobs]
		}
		isFaulty := time.Now().After(faultStarts) && time.Now().Before(faultEnds)
		s.broken = isFaulty
		for _, key := range keys {
			if isFaulty && crashes {
				s.lead(key)
			} else {
				s.run(key)
			}
		}
		// The day's first run after the fault can be up to one day and one interval away.
		hasRecovered := time.Now().Before(faultStarts) || time.Since(faultEnds) > day+interval
		if unused := s.longestUnused(); hasRecovered && unused > retention+day {
			t.Fatalf("seed %d: a record has been unused for %v, want at most a day more than its retention", seed, unused)
		}
	}
	if most := jobs * (days + 1); jobs > 0 && s.scans > most {
		t.Fatalf("seed %d: %d jobs have scanned %d times in %d days, want at most %d", seed, jobs, s.scans, days, most)
	}
}

func TestStorageOfLocksWithNewNamesStopsGrowing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		for run := range 30 * 24 {
			s.run(fmt.Sprint("lock", run))
			time.Sleep(time.Hour)
		}
		if got, most := len(s.records), int(retention/time.Hour)+1; got > most {
			t.Errorf("got %d records after 30 days with a new lock every hour, want at most %d", got, most)
		}
	})
}

func TestFrequentJobsScanDailyAtDifferentTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jobs = 20
		s := newSite(t)
		runAll := func() (scans int) {
			before := s.scans
			for job := range jobs {
				s.run(fmt.Sprint("job", job))
			}
			return s.scans - before
		}
		runAll()
		total := 0
		for range 24 {
			time.Sleep(time.Hour)
			scans := runAll()
			total += scans
			if scans > jobs/4 {
				t.Errorf("%d of %d hourly jobs scanned at %v, want the scans spread over the day", scans, jobs, time.Now())
			}
		}
		if total != jobs {
			t.Errorf("%d hourly jobs scanned %d times in a day, want once each", jobs, total)
		}
	})
}

func TestSuccessorScansFromTheNextDayOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.run("service")
		successor := join(t, s, "B")
		successor.bid.Key = "service"
		successor.bid.TTL = 2 * time.Hour
		successor.expect("after the first leader", contract.Granted)
		successor.announce()
		if s.scans != 1 {
			t.Errorf("got %d scans after a handover, want only that of the first leader", s.scans)
		}
		for range 3 * 24 {
			time.Sleep(time.Hour)
			successor.renew()
			successor.announce()
		}
		if got := s.scans - 1; got < 2 || got > 3 {
			t.Errorf("the successor has scanned %d times in three days, want once a day", got)
		}
	})
}

func TestWritesOfOthersThanTheLeaderStartNoScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		operator := join(t, s, "A")
		operator.administer(contract.AdminRequest{Kind: contract.RequestPause})
		operator.announce()
		if s.scans != 0 {
			t.Errorf("got %d scans after a pause, want none", s.scans)
		}
	})
}
