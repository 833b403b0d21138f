//go:build linux || darwin

package mysqlstore_test

import (
	"context"
	"database/sql"
	"fmt"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/mysqlstore"
)

// A dump restores leader_terms last, when a heartbeat may already have confirmed the restored record.
func TestF12DumpOverwritesTheTerm(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const (
		olderRow   = "UPDATE leader_terms SET term = 1"
		missingRow = "DELETE FROM leader_terms"
	)
	server := start(t)
	run := func(name, dump string, test func(fixture, contract.Lease)) {
		t.Run(name, func(t *testing.T) {
			s := fixtureOn(t, server).AfterQuarantine()
			s.Store = mysqlstore.New(open(t, address(server.Addr())))
			lease := s.Acquire(time.Hour)
			execute(t, s.DB, dump)
			test(s, lease)
		})
	}
	run("OlderRow", olderRow, expectRecovery)
	run("MissingRow", missingRow, expectRecovery)
	run("AnotherStoreWithOneConnection", olderRow, func(s fixture, lease contract.Lease) {
		s.DB.SetMaxOpenConns(1)
		s.Store = mysqlstore.New(s.DB)
		expectRecovery(s, lease)
	})
	run("CallerHoldsTheOnlyConnection", olderRow, func(s fixture, lease contract.Lease) {
		s.DB.SetMaxOpenConns(1)
		s.Store = mysqlstore.New(s.DB)
		await.Success(s, "a commit", func() error { return commitOnConn(s, lease) })
	})
	run("ManyCallersKeepRetrying", missingRow, func(s fixture, lease contract.Lease) {
		s.DB.SetMaxOpenConns(32)
		s.DB.SetMaxIdleConns(32)
		s.Store = mysqlstore.New(s.DB)
		deadline := time.Now().Add(waitTimeout)
		var callers sync.WaitGroup
		for range 40 {
			callers.Go(func() {
				err := commitOnConn(s, lease)
				for err != nil && time.Now().Before(deadline) {
					err = commitOnConn(s, lease)
				}
				if err != nil {
					s.Errorf("got %v, want a commit", err)
				}
			})
		}
		callers.Wait()
	})
	run("RetriesShareOneRepair", missingRow, func(s fixture, lease contract.Lease) {
		observed := 0
		await.That(s, "20 commits that fail during a repair", func() bool {
			execute(s, s.DB, missingRow) // in case a repair has finished
			pprof.Do(s.Context(), pprof.Labels("test", s.Name()), func(context.Context) { _ = commitIn(s, lease) })
			repairs := runningRepairs(s)
			if repairs > 1 {
				s.Fatalf("got %d repairs of one term at once, want at most 1", repairs)
			}
			observed += repairs
			return observed == 20
		})
		awaitRepair(s, lease)
	})
	run("RetryLeavesTheRowToTheRepair", olderRow, func(s fixture, lease contract.Lease) {
		mysqlstore.MarkAsRestoring(s, lease.Term)
		ctx, tx := s.Begin(lease.Term, sql.LevelDefault)
		defer func() { _ = tx.Rollback() }()
		if mysqlstore.CheckCommit(ctx, s, tx) == nil {
			s.Error("the check succeeded before the repair, want an error")
		}
		execute(s, s.DB, "SELECT term FROM leader_terms WHERE election = '"+s.Key+"' FOR UPDATE NOWAIT")
	})
	run("RetryHasTheIdleTimeout", olderRow, func(s fixture, lease contract.Lease) {
		mysqlstore.MarkAsRestoring(s, lease.Term)
		ctx, tx := s.Begin(lease.Term, sql.LevelSerializable) // in which every read takes a lock
		defer func() { _ = tx.Rollback() }()
		_ = mysqlstore.CheckCommit(ctx, s, tx)
		await.Success(s, "the server to end the paused transaction", func() error {
			_, err := s.DB.ExecContext(ctx, "SELECT term FROM leader_terms WHERE election = '"+s.Key+"' FOR UPDATE NOWAIT")
			return err
		})
	})
	run("OldSnapshotIsStaleDuringTheRepair", "DO 0", func(s fixture, lease contract.Lease) {
		mysqlstore.MarkAsRestoring(s, lease.Term)
		ctx, tx := s.Begin(lease.Term, sql.LevelRepeatableRead)
		must.Succeed(s, tx.QueryRowContext(ctx, "SELECT COUNT(*) FROM leader_terms").Scan(new(int)))
		s.Release(lease)
		s.Acquire(time.Hour)
		must.Be(s, s.Store.Commit(ctx, tx, s.Key), fence.ErrStale)
	})
	run("LockedRow", olderRow, func(s fixture, lease contract.Lease) {
		const countWaits = "SELECT variable_value FROM /*M! information_schema.global_status *//*!80000 performance_schema.global_status */ " +
			"WHERE variable_name = 'Innodb_row_lock_waits'"
		unlock := lock(s.T, s.DB, "BEGIN", "SELECT * FROM leader_terms LOCK IN SHARE MODE")
		before := sqltest.QueryInt(s, s.DB, countWaits)
		expectNoCommit(s, lease)
		ctx, cancel := context.WithTimeout(s.Context(), waitTimeout)
		defer cancel()
		_, err := s.Store.Renew(ctx, lease)
		waits := sqltest.QueryInt(s, s.DB, countWaits) - before
		unlock()
		if err != nil || waits > 0 {
			s.Fatalf("got %d lock waits and the renewal error %v, want neither", waits, err)
		}
		expectRecovery(s, lease)
	})
	run("RowIsLeftToTheDumpAtFirst", missingRow, func(s fixture, lease contract.Lease) {
		began := time.Now()
		_ = commitIn(s, lease)
		awaitRepair(s, lease)
		rows := sqltest.QueryInt(s, s.DB, "SELECT COUNT(*) FROM leader_terms")
		if took := time.Since(began); took < time.Second && rows > 0 {
			s.Errorf("the row was added within %v, want the dump to get a second for adding it", took)
		}
		expectRecovery(s, lease)
	})
	run("DumpAddsTheTermDuringTheRepair", missingRow, func(s fixture, lease contract.Lease) {
		_ = commitIn(s, lease)
		execute(s, s.DB, fmt.Sprintf("REPLACE INTO leader_terms (election, term) VALUES ('%s', %d)", s.Key, lease.Term))
		must.Succeed(s, commitIn(s, lease))
		awaitRepair(s, lease)
	})
	run("ReleasedTerm", olderRow, func(s fixture, lease contract.Lease) {
		s.Release(lease)
		expectNoCommit(s, lease)
	})
	run("ReplacedTerm", olderRow, func(s fixture, lease contract.Lease) {
		s.Release(lease)
		s.Acquire(time.Hour)
		execute(s, s.DB, olderRow)
		expectNoCommit(s, lease)
	})
	run("UnconfirmedRecord", olderRow, func(s fixture, lease contract.Lease) {
		execute(s, s.DB, "UPDATE leader_elections SET server = '9/1/1' WHERE election <> ''")
		expectNoCommit(s, lease)
	})
}

func commitIn(s fixture, lease contract.Lease) error {
	ctx, tx := s.Begin(lease.Term, sql.LevelDefault)
	return s.Store.Commit(ctx, tx, s.Key)
}

func expectRecovery(s fixture, lease contract.Lease) {
	await.Success(s, "a commit", func() error {
		s.ExpectRenewal(lease, "after the dump")
		return commitIn(s, lease)
	})
	s.ExpectRenewal(lease, "after the recovery")
	must.Succeed(s, commitIn(s, lease))
}

// expectNoCommit tries twice, because the first attempt could store the term for the second.
func expectNoCommit(s fixture, lease contract.Lease) {
	s.Helper()
	for range 2 {
		if commitIn(s, lease) == nil {
			s.Error("Commit succeeded although the database could not verify the term, want an error")
		}
		awaitRepair(s, lease)
	}
}

func awaitRepair(s fixture, lease contract.Lease) {
	ctx := leaderelection.ContextWithTerm(s.Context(), lease.Term)
	await.That(s, "the end of the repair", func() bool { return !mysqlstore.IsRestoringTerm(ctx, s) })
}

// runningRepairs counts the goroutines that run a repair and have the test's name as a profiler label.
// The label excludes the repairs of parallel tests.
func runningRepairs(s fixture) (repairs int) {
	var profile strings.Builder
	must.Succeed(s, pprof.Lookup("goroutine").WriteTo(&profile, 1))
	_, stacks, _ := strings.Cut(profile.String(), "\n") // the first line has the total
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		if strings.Contains(stack, s.Name()) && strings.Contains(stack, ").restoreTerm+") {
			var goroutines int
			_, err := fmt.Sscan(stack, &goroutines)
			must.Succeed(s, err)
			repairs += goroutines
		}
	}
	return repairs
}

// commitOnConn keeps its connection until Commit has returned.
func commitOnConn(s fixture, lease contract.Lease) error {
	ctx := leaderelection.ContextWithTerm(s.Context(), lease.Term)
	conn, err := s.DB.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	return s.Store.Commit(ctx, tx, s.Key)
}
