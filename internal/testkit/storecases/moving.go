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

// Lock is the old program's election. It waits until no other instance is working, then runs work.
type Lock func(ctx context.Context, work func(context.Context) error) error

// update is a rolling one. At most one instance works at any time.
type update struct {
	*testing.T
	store   contract.Store
	lock    Lock
	working atomic.Int32
}

// instance is one of the old program or of the new one.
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
	await.That(u, "the first old instance works", first.works.Load)

	next, election := u.startNew()
	await.That(u, "the new instance is elected beside it", election.IsLeader)
	if next.works.Load() {
		t.Error("the new instance works beside the old one")
	}
	first.end()
	await.That(u, "the new instance works once the old one has stopped", next.works.Load)

	last := u.start("an old instance that is left", u.workUnderLock)
	time.Sleep(100 * time.Millisecond) // it would begin at once
	if last.works.Load() {
		t.Error("an old instance works beside the new one")
	}
	next.end()
	await.That(u, "the old instance works once the new one has stopped", last.works.Load)
	last.end()
}

// workUnderLock is all of the old program, and the work of the new one.
func (u *update) workUnderLock(ctx context.Context, i *instance) error {
	return u.lock(ctx, func(ctx context.Context) error {
		if n := u.working.Add(1); n != 1 {
			u.Errorf("%d instances work at once", n)
		}
		i.works.Store(true)
		<-ctx.Done()
		i.works.Store(false)
		u.working.Add(-1)
		return nil
	})
}

// EndsWithItsLock checks that the work stops when the old lock is lost, because an old instance can
// then start working.
func EndsWithItsLock(t *testing.T, lock Lock, lose func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	err := lock(ctx, func(work context.Context) error {
		lose()
		<-work.Done()
		return ctx.Err()
	})
	if err != nil {
		t.Errorf("the work went on: %v", err)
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
