//go:build linux || darwin

package mysqlstore_test

import (
	"database/sql"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/mysqlstore"
)

// A failover that follows the docs, with a real replica that candidates have been polling all
// along.
func TestF13Switchover(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, format := range []string{"ROW", "MIXED", "STATEMENT"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			second := start(t)
			first := second.Backup()("--server-id=2", "--log-bin=bin", "--binlog-format="+format)
			old, promoted := fixtureOn(t, first).DB, fixtureOn(t, second).DB
			catchUp := follow(t, promoted, old, first.Addr())
			execute(t, promoted, "SET GLOBAL read_only = 1")
			leases := map[string]contract.Lease{}
			at := func(user, server string) fixture {
				db := open(t, user+"@tcp("+server+")/jobs")
				return fixture{T: t, DB: db, Key: user, Store: mysqlstore.New(db)}
			}
			for _, user := range []string{"root", "elector:secret"} {
				leases[user] = at(user, first.Addr()).AfterQuarantine().Acquire(time.Hour)
				catchUp()
				if state, err := at(user, second.Addr()).Store.Acquire(t.Context(), contract.Bid{Candidate: leases[user].Candidate, Claim: "early"}); err == nil {
					t.Errorf("%s: a bid on the replica got %v, want an error", user, state.Verdict)
				}
			}
			catchUp()
			leaders := map[string]fixture{}
			for user, lease := range leases {
				leaders[user] = at(user, first.Addr())
				leaders[user].ExpectRenewal(lease, "before the switchover")
			}
			execute(t, old, "SET GLOBAL read_only = 1")
			catchUp()
			execute(t, promoted, "STOP REPLICA", "SET GLOBAL read_only = 0")
			for user, lease := range leases {
				if state, err := leaders[user].Store.Renew(t.Context(), lease); err == nil {
					t.Errorf("%s: a renewal on the old primary got %v, want an error", user, state.Verdict)
				}
				s := at(user, second.Addr())
				if _, verdict := s.Bid("newcomer", time.Hour); verdict != contract.Held && verdict != contract.Quarantined {
					t.Errorf("%s: a bid on the new primary got %v, want held or quarantined", user, verdict)
				}
				s.ExpectRenewal(lease, "on the new primary")
				ctx, tx := s.Begin(lease.Term, sql.LevelDefault)
				must.Succeed(t, s.Store.Commit(ctx, tx, s.Key))
			}
		})
	}
}

// Aurora's readers set innodb_read_only instead of read_only, and reject writes with different
// errors.
func TestF13NameResolvesToAReaderForAWhile(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary := start(t)
	reader := primary.Backup()("--server-id=2")
	execute(t, admin(t, reader), "SHUTDOWN") // InnoDB must have nothing to recover
	reader.StartAgain("--innodb-read-only")
	name := &sqltest.Name{Of: mysql.MySQLDriver{}, Target: address(primary.Addr())}
	db := sql.OpenDB(name)
	defer func() { _ = db.Close() }()
	db.SetMaxIdleConns(3)
	sqltest.LeavesReplicas(fixture{T: t, DB: db, Key: "jobs", Store: mysqlstore.New(db)}.AfterQuarantine(), func(toReader bool) {
		name.Target = address(primary.Addr())
		if toReader {
			name.Target = address(reader.Addr())
			db.SetMaxIdleConns(0)
			db.SetMaxIdleConns(3)
		}
	})
}
