//go:build unix

package advisorylock

import (
	"context"
	"database/sql"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/postgresstore"
)

const guide = "../../docs/guides/moving.md"

func TestTheGuideShowsTheNewReleases(t *testing.T) {
	docexample.MustBeIn(t, "after.go", docexample.Block(t, guide, "// runWithElection"))
}

// A release is a version of the program.
type release func(ctx context.Context, work func(context.Context) error) error

func TestRollingUpdatesAndRollbacksHaveOneWorker(t *testing.T) {
	testenv.SkipIfShort(t)
	url, db := startDatabase(t)
	before := func(ctx context.Context, work func(context.Context) error) error {
		return runWithLock(ctx, db, work)
	}
	between := func(ctx context.Context, work func(context.Context) error) error {
		return runWithBoth(ctx, url, db, work)
	}
	after := func(ctx context.Context, work func(context.Context) error) error {
		return runWithElection(ctx, url, work)
	}
	waitsForLock := func() bool { return hasRow(t, db, "pg_locks WHERE locktype = 'advisory' AND NOT granted") }
	waitsForLease := func() bool {
		time.Sleep(2 * time.Second) // gives a faulty instance time to start its work
		return true
	}

	var workers atomic.Int32
	stop, works := start(t, before, &workers)
	await.That(t, "the first instance's work", works)
	for _, next := range []struct {
		name    string
		release release
		isReady func() bool
	}{
		{name: "the update to both", release: between, isReady: waitsForLock},
		{name: "the update to the election", release: after, isReady: waitsForLease},
		{name: "the rollback to both", release: between, isReady: waitsForLease},
		{name: "the rollback to the lock", release: before, isReady: waitsForLock},
	} {
		stopNext, nextWorks := start(t, next.release, &workers)
		await.That(t, "the new instance in "+next.name, next.isReady)
		stop()
		await.That(t, "work after "+next.name, nextWorks)
		stop = stopNext
	}
}

func TestTheWorkStopsIfTheOldLockIsLost(t *testing.T) {
	_, db := startDatabase(t)
	lock := func(ctx context.Context, work func(context.Context) error) error {
		return runWithLock(ctx, db, work)
	}
	storecases.StopsWhenLockIsLost(t, lock, func() {
		_, err := db.Exec("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'")
		must.Succeed(t, err)
	})
}

func TestAnInstanceWithBothWorksAgainAfterTheOldLockIsLost(t *testing.T) {
	testenv.SkipIfShort(t)
	url, db := startDatabase(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	calls := 0
	err := runWithBoth(ctx, url, db, func(work context.Context) error {
		calls++
		if calls > 1 {
			cancel()
		} else if _, err := db.Exec("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory' AND objid = 42"); err != nil {
			return err
		}
		<-work.Done()
		return work.Err()
	})
	if calls != 2 || err != nil {
		t.Errorf("got %d calls and the error %v, want 2 and no error", calls, err)
	}
}

func startDatabase(t *testing.T) (url string, db *sql.DB) {
	t.Helper()
	url = postgrestest.Start(t).URL()
	db, err := sql.Open("pgx", url)
	must.Succeed(t, err)
	t.Cleanup(func() { _ = db.Close() })
	must.Succeed(t, postgresstore.CreateTables(t.Context(), db))
	return url, db
}

func hasRow(t *testing.T, db *sql.DB, from string) (found bool) {
	t.Helper()
	must.Succeed(t, db.QueryRow("SELECT EXISTS (SELECT FROM "+from+")").Scan(&found))
	return found
}

// start runs an instance of a release, whose work fails the test if workers shows other work.
func start(t *testing.T, run release, workers *atomic.Int32) (stop func(), hasWorked func() bool) {
	ctx, cancel := context.WithCancel(t.Context())
	var worked atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		err := run(ctx, func(ctx context.Context) error {
			if n := workers.Add(1); n != 1 {
				t.Errorf("%d instances are working at once, want 1", n)
			}
			defer workers.Add(-1)
			worked.Store(true)
			<-ctx.Done()
			time.Sleep(100 * time.Millisecond) // real work takes time to stop
			return nil
		})
		if err != nil {
			t.Errorf("the instance failed with %v, want nil", err)
		}
	}()
	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	return stop, worked.Load
}
