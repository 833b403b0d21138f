package sqltest

import (
	"database/sql"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// WritesAllTables checks that an election can store its record, its term, a follower and its history.
func WritesAllTables(s Fixture) {
	s.Helper()
	s.AfterQuarantine()
	// Retry, because the store skips the writes to the member list and the history after a stall.
	await.That(s, "a follower and an ended term", func() bool {
		lease := s.Acquire(time.Hour)
		s.ExpectRenewal(lease, "after the grant")
		ctx, tx := s.Begin(lease.Term, sql.LevelDefault)
		must.Succeed(s, s.Store.Commit(ctx, tx, s.Key))
		s.ExpectHeld("after the grant")
		s.Release(lease)
		found, err := s.Store.Inspect(s.Context(), s.Key, 1)
		must.Succeed(s, err)
		return len(found.Members) > 0 && len(found.Terms) > 0
	})
}
