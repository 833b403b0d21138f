package register_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// unwritable is a database whose writes are counted, and fail unless fail is nil.
type unwritable struct {
	*memstore.Register
	fail   func(context.Context) error
	writes int
}

func (u *unwritable) Swap(ctx context.Context, key string, c register.Change) (register.Entry, bool, error) {
	u.writes++
	if u.fail != nil {
		return register.Entry{}, false, u.fail(ctx)
	}
	return u.Register.Swap(ctx, key, c)
}

// refusal is a start that is refused on the record of a daily job, as v0.29.0 has left it.
type refusal struct {
	pause    *contract.Pause
	per      time.Duration
	want     contract.Verdict
	wantKeep time.Duration
}

const dailyKeep = 34 * day

func (r refusal) database(t *testing.T) *unwritable {
	memory := memstore.NewRegister()
	entry, err := memory.Load(t.Context(), "job", register.Requester{})
	must.Succeed(t, err)
	now := time.Now()
	record := register.Record{Term: now.UnixMicro(), Stamp: now.UnixMicro(), Holder: "A", Keep: dailyKeep}
	record.Run = &contract.Run{Term: record.Term, Began: now, Ended: now, Per: day}
	record.Pause = r.pause
	_, _, err = memory.Swap(t.Context(), "job", register.Change{Record: record, Version: entry.Version, Stamped: true})
	must.Succeed(t, err)
	time.Sleep(time.Hour)
	return &unwritable{Register: memory}
}

// start bids from a new process, and returns how long that took.
func (r refusal) start(ctx context.Context, t *testing.T, database register.Register) time.Duration {
	t.Helper()
	began := time.Now()
	bid := contract.Bid{Candidate: contract.Candidate{Key: "job", ID: "B", TTL: ttl}, Claim: "b", Job: contract.Job{Per: r.per}}
	if state, err := register.New(database).Acquire(ctx, bid); err != nil || state.Verdict != r.want {
		t.Errorf("Acquire = %v, %v; want %v", state.Verdict, err, r.want)
	}
	return time.Since(began)
}

var (
	longerPeriod = refusal{per: year, want: contract.Done, wantKeep: 4*year + 30*day}
	pausedRun    = refusal{pause: &contract.Pause{}, per: time.Minute, want: contract.Paused, wantKeep: 20 * year}
)

func TestRefusedStartsExtendTheRetentionAtMostOnce(t *testing.T) {
	for name, test := range map[string]refusal{
		"the same period":          {per: day, want: contract.Done, wantKeep: dailyKeep},
		"a slightly longer period": {per: day + 30*day/4, want: contract.Done, wantKeep: dailyKeep},
		"a much longer period":     longerPeriod,
		"a pause during the run":   pausedRun,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				database := test.database(t)
				for range 3 {
					test.start(t.Context(), t, database)
				}
				entry, err := database.Load(t.Context(), "job", register.Requester{})
				must.Succeed(t, err)
				wantWrites := 0
				if test.wantKeep != dailyKeep {
					wantWrites = 1
				}
				if entry.Keep != test.wantKeep || database.writes != wantWrites {
					t.Errorf("Keep = %v after %d writes, want %v after %d", entry.Keep, database.writes, test.wantKeep, wantWrites)
				}
			})
		})
	}
}

func TestStartIsRefusedAlthoughTheExtensionFails(t *testing.T) {
	diskIsFull := func(context.Context) error { return errors.New("no space left on device") }
	mayOnlyRead := func(context.Context) error { return &contract.ConfigurationError{Problem: "permission denied"} }
	hangs := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for name, test := range map[string]struct {
		fail           func(context.Context) error
		timeout, takes time.Duration
	}{
		"a full disk":                 {fail: diskIsFull, timeout: time.Minute},
		"a read-only user":            {fail: mayOnlyRead, timeout: time.Minute},
		"a write that hangs":          {fail: hangs, timeout: time.Minute, takes: time.Second},
		"a hang with a short timeout": {fail: hangs, timeout: time.Second, takes: time.Second / 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, refused := range []refusal{longerPeriod, pausedRun} {
					database := refused.database(t)
					database.fail = test.fail
					ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
					took := refused.start(ctx, t, database)
					cancel()
					if took != test.takes || database.writes != 1 {
						t.Errorf("the start took %v and %d writes, want %v and one", took, database.writes, test.takes)
					}
				}
			})
		})
	}
}

func TestCleanupKeepsAPauseWhoseRetentionIsTooShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := listed{pausedRun.database(t).Register, []string{"job"}, new(0)}
		time.Sleep(2 * dailyKeep)
		must.Succeed(t, register.NewScanning(database).Announce(t.Context(), contract.Lease{}, time.Now()))
		if *database.lists == 0 {
			t.Error("the cleanup did not run")
		}
		pausedRun.start(t.Context(), t, database)
	})
}
