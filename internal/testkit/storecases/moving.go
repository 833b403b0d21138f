package storecases

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
)

// Lock is the locking mechanism, such as an advisory lock, that a program used before it moved to
// this library (the "old program"). It waits until no other instance is working, then runs work.
type Lock func(ctx context.Context, work func(context.Context) error) error

// update is a rolling update, during which at most one instance may work at a time.
type update struct {
	*testing.T
	store   contract.Store
	lock    Lock
	working atomic.Int32
}

// instance is a running copy of the old program or of the new one.
type instance struct {
	works atomic.Bool
	stop  context.CancelFunc
	ended chan struct{}
}

// MovesFromLock checks that old and new instances can take over from each other.
func MovesFromLock(t *testing.T, store contract.Store, lock Lock) {
	t.Helper()
	u := &update{T: t, store: store, lock: lock}
	first := u.start("the first old instance", u.workUnderLock)
	await.That(u, "the first old instance to work", first.works.Load)

	next, election := u.startNew()
	await.That(u, "the new instance to be elected", election.IsLeader)
	if next.works.Load() {
		t.Error("the new instance started working while the old one held the lock")
	}
	first.end()
	await.That(u, "the new instance to work after the old one stopped", next.works.Load)

	last := u.start("a remaining old instance", u.workUnderLock)
	time.Sleep(100 * time.Millisecond) // long enough for it to start working if the lock were free
	if last.works.Load() {
		t.Error("an old instance started working while the new one held the lock")
	}
	next.end()
	await.That(u, "the old instance to work after the new one stopped", last.works.Load)
	last.end()
}

// workUnderLock is the entire old program, and also the work that the new program runs as the
// leader.
func (u *update) workUnderLock(ctx context.Context, i *instance) error {
	return u.lock(ctx, func(ctx context.Context) error {
		if n := u.working.Add(1); n != 1 {
			u.Errorf("%d instances are working at once, want 1", n)
		}
		i.works.Store(true)
		<-ctx.Done()
		i.works.Store(false)
		u.working.Add(-1)
		return nil
	})
}

// StopsWhenLockIsLost checks that the work stops when the old lock is lost, because an old instance can
// then start working.
func StopsWhenLockIsLost(t *testing.T, lock Lock, lose func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	err := lock(ctx, func(work context.Context) error {
		lose()
		<-work.Done()
		return ctx.Err()
	})
	if err != nil {
		t.Errorf("the work kept running after the lock was lost: %v", err)
	}
}

func (u *update) startNew() (*instance, *leaderelection.Election) {
	u.Helper()
	config := leaderelection.NewConfig("scheduler")
	config.LockTTL, config.HeartbeatInterval, config.RetryInterval = 3*time.Second, 900*time.Millisecond, 600*time.Millisecond
	election, err := leaderelection.New(u.store, config)
	if err != nil {
		u.Fatal(err)
	}
	return u.start("the new instance", func(ctx context.Context, i *instance) error {
		return election.Lead(ctx, func(ctx context.Context) error { return u.workUnderLock(ctx, i) })
	}), election
}

func (u *update) start(name string, run func(context.Context, *instance) error) *instance {
	ctx, stop := context.WithCancel(u.Context())
	i := &instance{stop: stop, ended: make(chan struct{})}
	go func() {
		defer close(i.ended)
		if err := run(ctx, i); err != nil {
			u.Errorf("%s failed: %v", name, err)
		}
	}()
	u.Cleanup(i.end)
	return i
}

func (i *instance) end() {
	i.stop()
	<-i.ended
}
