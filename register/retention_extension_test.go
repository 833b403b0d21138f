package register_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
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
	time.Sleep(time.Millisecond)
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

func (r refusal) start(t *testing.T, store *register.Store) {
	t.Helper()
	bid := contract.Bid{Candidate: contract.Candidate{Key: "job", ID: "B", TTL: ttl}, Claim: "b", Job: contract.Job{Per: r.per}}
	if state, err := store.Acquire(t.Context(), bid); err != nil || state.Verdict != r.want {
		t.Errorf("Acquire = %v, %v; want %v", state.Verdict, err, r.want)
	}
}

var (
	longerPeriod = refusal{per: year, want: contract.Done, wantKeep: 4*year + 30*day}
	pausedRun    = refusal{pause: &contract.Pause{}, per: time.Minute, want: contract.Paused, wantKeep: 15*year + dailyKeep}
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
					test.start(t, register.New(database))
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

func TestOrdinarySkipIsOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ordinary := refusal{per: day, want: contract.Done}
		database := &counting{Register: ordinary.database(t).Register}
		ordinary.start(t, register.New(database))
		if database.asked != " Load" {
			t.Errorf("got the requests %q, want one Load", database.asked)
		}
	})
}

func TestFailedExtensionIsRepeatedHourly(t *testing.T) {
	for name, failure := range map[string]error{
		"a full disk":      errors.New("no space left on device"),
		"a read-only user": &contract.ConfigurationError{Problem: "permission denied"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, refused := range []refusal{longerPeriod, pausedRun} {
					database := refused.database(t)
					database.fail = func(context.Context) error { return failure }
					store := register.New(database)
					for range 15 {
						refused.start(t, store)
						time.Sleep(10 * time.Minute)
					}
					if database.writes != 3 {
						t.Errorf("a process tried %d writes in 2.5 hours, want 3", database.writes)
					}
				}
			})
		})
	}
}

// skipOnce calls Once with a longer period and a short deadline.
func skipOnce(t *testing.T, database register.Register) {
	t.Helper()
	election, err := leaderelection.New(register.New(database), leaderelection.NewConfig("job"))
	must.Succeed(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err = election.Once(ctx, year, func(context.Context) error { return errors.New("the job ran again") })
	must.Succeed(t, err)
}

func TestOnceExtendsTheRetentionBeforeItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := longerPeriod.database(t)
		skipOnce(t, database)
		entry, err := database.Load(t.Context(), "job", register.Requester{})
		if err != nil || entry.Keep != longerPeriod.wantKeep {
			t.Errorf("Keep = %v, %v; want %v", entry.Keep, err, longerPeriod.wantKeep)
		}
	})
}

func TestOnceSkipsAlthoughTheExtensionHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := longerPeriod.database(t)
		wasCanceled := false
		database.fail = func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(300 * time.Millisecond) // the client asks the server to cancel the write
			wasCanceled = true
			return ctx.Err()
		}
		began := time.Now()
		skipOnce(t, database)
		if took := time.Since(began); took > time.Second || !wasCanceled {
			t.Errorf("Once took %v, and canceled the write: %t; want a second at most, and true", took, wasCanceled)
		}
	})
}

func TestOneProcessExtendsTheRetentionForEachLongerPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := longerPeriod.database(t)
		store := register.New(database)
		refusal{per: 90 * day, want: contract.Done}.start(t, store)
		longerPeriod.start(t, store)
		if database.writes != 2 {
			t.Errorf("got %d writes, want 2", database.writes)
		}
	})
}

func TestCleanupKeepsAPauseWhoseRetentionIsTooShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		database := listed{pausedRun.database(t).Register, []string{"job"}, new(0)}
		time.Sleep(2 * dailyKeep)
		must.Succeed(t, register.NewScanning(database).Announce(t.Context(), contract.Lease{}, time.Now()))
		if *database.lists == 0 {
			t.Error("the cleanup did not run")
		}
		pausedRun.start(t, register.New(database))
	})
}
