package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/redis/rueidis/rueidislock"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// A tryLock runs work under a lock unless the lock is held, and reports whether it did.
type tryLock func(work func()) (ran bool)

// BenchmarkTryLock compares TryLead with rueidislock's TryWithContext. The libraries take turns on
// one Redis, so that the machine's load affects them equally.
func BenchmarkTryLock(b *testing.B) {
	server := redistest.Start(b)
	server.AwaitUptime(leaderelection.DefaultLockTTL) // so that there is no quarantine
	ours := &tryLockTimes{holder: newTryLead(b, server.Addr()), rival: newTryLead(b, server.Addr())}
	theirs := &tryLockTimes{holder: newTryWithContext(b, server.Addr()), rival: newTryWithContext(b, server.Addr())}
	for b.Loop() {
		ours.measure(b)
		theirs.measure(b)
	}
	fmt.Print("\n" + markdown([][]string{
		{"median time", "this library", "rueidislock", "ratio"},
		compareMedians("Lock and unlock", ours.free, theirs.free),
		compareMedians("Refusal", ours.refused, theirs.refused),
	}))
}

// tryLockTimes collects the times of two instances of one library.
type tryLockTimes struct {
	holder, rival tryLock
	free, refused []time.Duration
}

func (l *tryLockTimes) measure(b *testing.B) {
	timed := func(lock tryLock, wantRun bool) time.Duration {
		began := time.Now()
		if ran := lock(func() {}); ran != wantRun {
			b.Errorf("the work ran: %t, want %t", ran, wantRun)
		}
		return time.Since(began)
	}
	l.free = append(l.free, timed(l.holder, true))
	l.holder(func() {
		time.Sleep(time.Millisecond) // the requests that follow a grant must not delay the rival's
		l.refused = append(l.refused, timed(l.rival, false))
	})
}

func compareMedians(name string, ours, theirs []time.Duration) []string {
	microseconds := func(times []time.Duration) float64 {
		return slices.Sorted(slices.Values(times))[len(times)/2].Seconds() * 1e6
	}
	our, their := microseconds(ours), microseconds(theirs)
	return []string{name, fmt.Sprintf("%.0f µs", our), fmt.Sprintf("%.0f µs", their), fmt.Sprintf("%.1f", our/their)}
}

func newTryLead(b *testing.B, address string) tryLock {
	store, closeStore, err := inRedis(address)
	must.Succeed(b, err)
	b.Cleanup(func() { _ = closeStore() })
	election, err := leaderelection.New(store, leaderelection.NewConfig("rebuild"), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(b, err)
	return func(work func()) bool {
		err := election.TryLead(b.Context(), func(context.Context) error {
			work()
			return nil
		})
		if _, isHeld := errors.AsType[*leaderelection.HeldError](err); err != nil && !isHeld {
			b.Error(err)
		}
		return err == nil
	}
}

func newTryWithContext(b *testing.B, address string) tryLock {
	locker, err := newLocker(checker.Settings{URL: address, TTL: leaderelection.DefaultLockTTL, Heartbeat: leaderelection.DefaultHeartbeatInterval})
	must.Succeed(b, err)
	b.Cleanup(locker.Close)
	return func(work func()) bool {
		_, unlock, err := locker.TryWithContext(b.Context(), "rebuild")
		if err != nil {
			must.Be(b, err, rueidislock.ErrNotLocked)
			return false
		}
		defer unlock()
		work()
		return true
	}
}
