//go:build linux || darwin

package postgresstore_test

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// lock holds the locks of statement until unlock is called. The locks are released after a timeout,
// and unlock then fails the test, because a call must have blocked on them.
func lock(s fixture, statement string) (unlock func()) {
	s.Helper()
	tx, err := s.DB.Begin()
	must.Succeed(s, err)
	_, err = tx.Exec(statement)
	must.Succeed(s, err)
	late := time.AfterFunc(waitTimeout, func() { _ = tx.Rollback() })
	return func() {
		s.Helper()
		if !late.Stop() {
			s.Error("a call blocked until the lock was released")
		}
		_ = tx.Rollback()
	}
}

// While an auxiliary table is locked, the leader keeps its term and can release its lease, and the
// next leader is notified and takes over.
func TestF43LockedTableDoesNotBlockTheElection(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"leader_events", "leader_candidates"} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			url := newDatabase(t)
			execute(t, open(t, "pgx", url), postgresstore.Schema)
			s := newFixtureOn(t, open(t, "pgx", url), election).AfterQuarantine()
			lease := s.Acquire(time.Hour)
			follower := newFixtureOn(t, s.DB, election, pgxlisten.To(url))
			notifications := follower.Store.Watch(t.Context(), election, "somebody")
			expectNotification := func(want contract.Notification) {
				t.Helper()
				select {
				case notification := <-notifications:
					if notification != want {
						t.Errorf("the follower got notification %v, want %v", notification, want)
					}
				case <-time.After(waitTimeout):
					t.Errorf("the follower got no notification, want %v", want)
				}
			}
			expectNotification(contract.NotificationMissed)

			unlock := lock(s, `LOCK TABLE `+table) // as VACUUM FULL does
			s.ExpectRenewal(lease, "while a table is locked")
			s.Release(lease)
			expectNotification(contract.NotificationVacant)
			next := follower.Acquire(time.Hour)
			unlock()

			follower.Release(next) // may still skip the history and the member list
			await.That(t, "the history to be written again", func() bool {
				last := follower.Acquire(time.Hour)
				follower.Release(last)
				seen, err := follower.Store.Inspect(t.Context(), election, 1)
				return err == nil && len(seen.Terms) == 1 && seen.Terms[0].Term == last.Term
			})
		})
	}
}

// While leader_terms is locked, Commit cannot be made to reject an old leader's writes. No new term
// starts, but the current one continues.
func TestF43LockedTermsKeepTheLeader(t *testing.T) {
	t.Parallel()
	s := inOwnDatabase(t)
	lease := s.Acquire(time.Hour)
	unlock := lock(s, `LOCK TABLE leader_terms`)
	s.ExpectRenewal(lease, "while the terms are locked")
	s.Release(lease)
	unlock()
	s.Acquire(time.Hour)
}

// At a high default isolation level, a write to the history can fail with a serialization failure.
// It must be retried, or a follower would not be notified of the release.
func TestHistoryWriteIsRetriedAfterSerializationFailure(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.Store = postgresstore.New(open(t, "pgx", sharedServerURL(t)+"&default_transaction_isolation=repeatable%20read"))
	await.That(t, "the end of a term in the history", func() bool { // retried, because a release waits only briefly for the history
		lease := s.Acquire(time.Hour)
		execute(t, s.DB, `INSERT INTO leader_events (key, at, event) SELECT '`+s.Key+`', now(), '{}' FROM generate_series(1, 1100)`)
		tx, err := s.DB.Begin()
		must.Succeed(t, err)
		_, err = tx.Exec(`DELETE FROM leader_events WHERE key = $1`, s.Key) // conflicts with the release, which deletes the oldest events
		must.Succeed(t, err)
		released := make(chan struct{})
		go func() {
			defer close(released)
			s.Release(lease)
		}()
		time.Sleep(100 * time.Millisecond)
		must.Succeed(t, tx.Commit())
		<-released
		return sqltest.QueryInt(t, s.DB, `SELECT count(*) FROM leader_events WHERE key = '`+s.Key+`'`) == 1
	})
}
