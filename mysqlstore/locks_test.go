//go:build linux || darwin

package mysqlstore_test

import (
	"context"
	"database/sql"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/mysqlstore"
)

// lock executes statements in a session, which keeps its locks until unlock is called.
func lock(t *testing.T, db *sql.DB, statements ...string) (unlock func()) {
	t.Helper()
	conn, err := db.Conn(t.Context())
	must.Succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	all := func(statements ...string) {
		for _, statement := range statements {
			_, err := conn.ExecContext(t.Context(), statement)
			must.Succeed(t, err)
		}
	}
	all(statements...)
	return func() { all("ROLLBACK", "UNLOCK TABLES") }
}

// The driver cancels a statement by closing its connection, but the server does not notice and
// keeps waiting.
func TestF17ServerKeepsItsConnectionsWhileLocked(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, statements := range map[string][]string{
		"AsByAlterTable":   {"LOCK TABLES leader_elections WRITE"},
		"AsByMysqldump":    {"LOCK TABLES leader_elections READ"},
		"AsByXtrabackup":   {"FLUSH TABLES WITH READ LOCK"},
		"ByAUsersOpenRead": {"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "BEGIN", "SELECT * FROM leader_elections"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := start(t)
			s := fixtureOn(t, server).AfterQuarantine()
			db := open(t, address(server.Addr())+"?innodb_lock_wait_timeout=3600")
			s.Store = mysqlstore.New(db)
			lease := s.Acquire(time.Hour)
			unlock := lock(t, s.DB, statements...)
			for range 20 {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				_, _ = s.Store.Renew(ctx, lease)
				cancel()
				ctx, cancel = context.WithTimeout(t.Context(), 100*time.Millisecond)
				_, _ = s.Store.Read(ctx, contract.Candidate{Key: s.Key})
				cancel()
			}
			await.That(t, "the number of connections to drop to 4", func() bool {
				return sqltest.QueryInt(t, s.DB, "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'elector'") <= 4
			})
			ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
			defer cancel()
			if _, err := s.Store.Renew(ctx, lease); err == nil || !strings.Contains(err.Error(), "holds a lock") {
				t.Errorf("got error %v, want one that mentions the lock", err)
			}
			unlock()
			s.ExpectRenewal(lease, "after the lock")
			s.DB = db
			if got := sqltest.Connections(s, "SELECT LEAST(@@lock_wait_timeout, @@innodb_lock_wait_timeout)"); got[0] != 3600 {
				t.Errorf("the program's connections have lock timeouts of %v s, want 3600", got)
			}
		})
	}
}

// Statements carry their lock timeout to a replica. If the replica honored it, a backup would stop
// replication.
func TestF13ReplicaWaitsForItsBackup(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := start(t)
	primary := server.Backup()("--server-id=2", "--log-bin=bin", "--binlog-format=STATEMENT")
	s, replica := fixtureOn(t, primary), fixtureOn(t, server)
	execute(t, replica.DB, "SET GLOBAL /*M! slave_transaction_retries *//*!80000 replica_transaction_retries */ = 0")
	catchUp := follow(t, replica.DB, s.DB, primary.Addr())
	catchUp()
	unlock := lock(t, replica.DB, "LOCK TABLES leader_elections READ")
	s.AfterQuarantine()
	time.Sleep(3 * time.Second)
	unlock()
	catchUp()
}

// A bid that waits for its election's row must not hold a lock that all elections need.
func TestALockedElectionDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	server := start(t)
	s := fixtureOn(t, server).AfterQuarantine()
	s.Release(s.Acquire(time.Hour))
	s.Store = mysqlstore.New(open(t, address(server.Addr())+"?innodb_lock_wait_timeout=3600"))
	defer lock(t, s.DB, "BEGIN", "SELECT version FROM leader_elections WHERE election = '"+s.Key+"' FOR UPDATE")()
	go func() {
		_, _ = s.Store.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: s.Key, ID: "blocked", TTL: time.Hour}, Claim: "blocked"})
	}()
	await.That(t, "the bid to wait for the lock", func() bool {
		return sqltest.QueryInt(t, s.DB, "SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE '%UPDATE%' AND time >= 1 AND id <> CONNECTION_ID()") > 0
	})

	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	_, err := s.Store.Acquire(ctx, contract.Bid{Candidate: contract.Candidate{Key: "other", ID: "a", TTL: time.Second}, Claim: "a"})
	if err != nil {
		t.Errorf("a bid in another election returned %v, want nil", err)
	}
}
