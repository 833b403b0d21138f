//go:build unix

package advisorylock

import (
	"context"
	"database/sql"
	"errors"
	"sync"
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

// The first ping starts together with the work, so some of these stops arrive during a ping.
func TestTheOldLockIsHeldUntilStoppedWorkReturns(t *testing.T) {
	_, db := startDatabase(t)
	for i := range 30 {
		ctx, cancel := context.WithCancel(t.Context())
		isHeld := false
		err := runWithLock(ctx, db, func(context.Context) error {
			time.Sleep(time.Duration(i) * 5 * time.Microsecond)
			cancel()
			time.Sleep(50 * time.Millisecond) // real work takes time to stop
			return db.QueryRow("SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory')").Scan(&isHeld)
		})
		cancel()
		if !isHeld || err != nil {
			t.Fatalf("while the work stopped, got the lock held: %v, and the error %v; want true and no error", isHeld, err)
		}
	}
}

func TestAnInstanceWithBothWorksAgainAfterTheOldLockIsLost(t *testing.T) {
	testenv.SkipIfShort(t)
	url, db := startDatabase(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	calls := 0
	err := runWithBoth(ctx, url, "scheduler", db, func(work context.Context) error {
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

func TestAHealthyInstanceReplacesOneWhoseWorkKeepsFailing(t *testing.T) {
	testenv.SkipIfShort(t)
	url, _ := startDatabase(t)
	var instances sync.WaitGroup
	defer instances.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	startAndAwaitPass := func(instance string, result error) {
		var hasWorked atomic.Bool
		instances.Go(func() {
			err := runWithElection(ctx, url, "scheduler", func(context.Context) error {
				hasWorked.Store(true)
				return result
			})
			if err != nil {
				t.Errorf("%s returned %v, want no error", instance, err)
			}
		})
		await.That(t, "a pass of "+instance, hasWorked.Load)
	}
	startAndAwaitPass("the broken instance", errors.New("this host's disk is full"))
	startAndAwaitPass("the healthy instance", nil)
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
