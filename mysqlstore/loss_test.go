//go:build linux || darwin

package mysqlstore_test

import (
	"database/sql"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/register"
)

// expectQuarantineAfter checks that losing the current lease causes a quarantine. It calls prepare
// before the latest term. The function that prepare returns loses that term and returns the server
// that now holds the elections.
func expectQuarantineAfter(t *testing.T, prepare func(db *sql.DB, server *mysqltest.Server) (lose func() *mysqltest.Server)) {
	t.Helper()
	t.Parallel()
	server := start(t)
	first := fixtureOn(t, server).AfterQuarantine()
	lose := prepare(first.DB, server)
	sqltest.QuarantinesAfterLoss(first, func() fixture {
		s := fixtureOn(t, lose())
		s.Key = first.Key
		return s
	})
}

// A restarted server may have lost commits, so no earlier entry can be trusted or swapped.
func TestF12RestartIsNoticed(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := start(t)
	s := fixtureOn(t, server).AfterQuarantine()
	s.Acquire(time.Hour)
	r := mysqlstore.NewRegister(s.DB)
	before, err := r.Load(t.Context(), s.Key, register.Requester{})
	must.Succeed(t, err)
	server.Restart()
	after, err := r.Load(t.Context(), s.Key, register.Requester{})
	if err != nil || before.Memory != register.Forever || after.Memory == register.Forever {
		t.Errorf("got Memory %v before the restart and %v after it (error %v), want Forever only before", before.Memory, after.Memory, err)
	}
	if _, swapped, err := r.Swap(t.Context(), s.Key, register.Change{Record: before.Record, Version: before.Version}); err != nil || swapped {
		t.Errorf("Swap with a version from before the restart = %v, %v; want no swap", swapped, err)
	}
}

// The statements imitate restoring a mysqldump on a running server.
func TestF12DumpIsRestored(t *testing.T) {
	testenv.SkipIfShort(t)
	expectQuarantineAfter(t, func(db *sql.DB, server *mysqltest.Server) func() *mysqltest.Server {
		execute(t, db, "CREATE TABLE elections SELECT * FROM leader_elections", "CREATE TABLE terms SELECT * FROM leader_terms")
		return func() *mysqltest.Server {
			time.Sleep(time.Second) // a table's creation time has a resolution of one second
			execute(t, db, mysqlstore.Drop)
			must.Succeed(t, mysqlstore.CreateTables(t.Context(), db))
			execute(t, db, "INSERT INTO leader_elections SELECT * FROM elections", "INSERT INTO leader_terms SELECT * FROM terms")
			return server
		}
	})
}

// A writable replica has the primary's outdated record, but has itself lost nothing for an hour.
func TestF12RecordIsReplicated(t *testing.T) {
	testenv.SkipIfShort(t)
	expectQuarantineAfter(t, func(db *sql.DB, server *mysqltest.Server) func() *mysqltest.Server {
		execute(t, db, "CREATE TABLE elections SELECT * FROM leader_elections WHERE election <> ''", "CREATE TABLE terms SELECT * FROM leader_terms")
		return func() *mysqltest.Server {
			execute(t, db, "UPDATE leader_elections SET stamped = stamped - 3600000000 WHERE election = ''",
				"REPLACE INTO leader_elections SELECT * FROM elections", "UPDATE leader_elections SET server = '9/1/1' WHERE election <> ''",
				"REPLACE INTO leader_terms SELECT * FROM terms")
			return server
		}
	})
}

func TestF13LaggingReplicaIsPromoted(t *testing.T) {
	testenv.SkipIfShort(t)
	expectQuarantineAfter(t, func(_ *sql.DB, server *mysqltest.Server) func() *mysqltest.Server {
		follow := server.Backup()
		return func() *mysqltest.Server {
			server.Kill() // before the replica has received the last term
			replica := follow("--server-id=2", "--read-only")
			db := open(t, address(replica.Addr()))
			if _, err := mysqlstore.New(db).Read(t.Context(), contract.Candidate{Key: "jobs"}); err == nil {
				t.Error("a replica reported the leader, want an error")
			}
			execute(t, admin(t, replica), "SET GLOBAL read_only = 0")
			return replica
		}
	})
}

// With binlog_format=STATEMENT, a replica re-executes each statement and so misses changes to
// records. This replica is a former primary and may be promoted again.
func TestF13StatementBasedReplicaConfirmsNoRecord(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const brief = 100 * time.Millisecond
	former := start(t)
	replica := fixtureOn(t, former)
	lease := replica.Acquire(brief)
	promoted := former.Backup()("--server-id=2", "--log-bin=bin", "--binlog-format=STATEMENT")
	primary := fixtureOn(t, promoted)
	primary.Key = replica.Key
	replica.ExpectRenewal(lease, "after the backup")
	r := mysqlstore.NewRegister(replica.DB)
	before, err := r.Load(t.Context(), replica.Key, register.Requester{ID: "a"})
	must.Succeed(t, err)
	_, name, _ := strings.Cut(before.Version, "/")
	catchUp := follow(t, replica.DB, primary.DB, promoted.Addr())
	expectNoConfirmedRows := func(after string) {
		t.Helper()
		catchUp()
		if rows := sqltest.QueryInt(t, replica.DB, "SELECT COUNT(*) FROM leader_elections WHERE server = '"+name+"'"); rows > 0 {
			t.Fatalf("after %s: got %d rows confirmed by the replica, want 0", after, rows)
		}
	}

	primary.ExpectRenewal(lease, "on the new primary")
	expectNoConfirmedRows("a renewal")
	if _, swapped, err := r.Swap(t.Context(), replica.Key, register.Change{Record: before.Record, Version: before.Version}); err != nil || swapped {
		t.Errorf("Swap with a version from before replication = %v, %v; want no swap", swapped, err)
	}
	_, err = mysqlstore.NewRegister(primary.DB).Load(t.Context(), primary.Key, register.Requester{ID: "a"})
	must.Succeed(t, err)
	expectNoConfirmedRows("the primary has written its identity")
	execute(t, replica.DB, "UPDATE leader_elections SET server = '"+name+"' WHERE election = ''") // as a replicated statement could
	primary.Acquire(brief)
	expectNoConfirmedRows("a grant")
	if _, verdict := replica.Bid("newcomer", brief); verdict != contract.Quarantined {
		t.Errorf("a bid got %v, want quarantined", verdict)
	}
}

// follow makes a server a replica of the server at an address, and returns a function that waits
// until it has caught up.
func follow(t *testing.T, replica, primary *sql.DB, address string) (catchUp func()) {
	t.Helper()
	host, port, _ := strings.Cut(address, ":")
	execute(t, replica, "/*M! CHANGE MASTER TO MASTER_HOST = '"+host+"', MASTER_PORT = "+port+", MASTER_USER = 'root', MASTER_USE_GTID = no */"+
		"/*!80000 CHANGE REPLICATION SOURCE TO SOURCE_HOST = '"+host+"', SOURCE_PORT = "+port+", SOURCE_USER = 'root' */", "START REPLICA")
	const last = "SELECT COUNT(*) FROM leader_events WHERE election = 'last'"
	return func() {
		execute(t, primary, "INSERT INTO leader_events (election, at, event) VALUES ('last', 0, '')")
		await.That(t, "the replica to catch up", func() bool { return sqltest.QueryInt(t, replica, last) == sqltest.QueryInt(t, primary, last) })
	}
}

// Before a replica is promoted, the old primary is made read-only, but it still accepts writes from
// administrators.
func TestF13ReadOnlyAppliesToAdministrators(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	s := fixtureOn(t, start(t)).AfterQuarantine()
	lease := s.Acquire(time.Hour)
	execute(t, s.DB, "TRUNCATE leader_candidates", "INSERT INTO leader_candidates VALUES ('jobs', 'gone', 0, 0)", "SET GLOBAL read_only = 1")
	if state, err := s.Store.Renew(t.Context(), lease); err == nil {
		t.Errorf("Renew on a read-only server got %v, want an error", state.Verdict)
	}
	mysqlstore.JoinAndLeave(t.Context(), s.DB, "jobs", "gone")
	if sqltest.QueryInt(t, s.DB, "SELECT COUNT(*) FROM leader_candidates WHERE until = 0") != 1 {
		t.Error("a candidate changed the member list on a read-only server")
	}
	for value, want := range map[string]int{"0": 1, "1": 0, "'OFF'": 1, "'ON'": 0, "'NO_LOCK'": 0, "'NO_LOCK_NO_ADMIN'": 0} { // MariaDB 12 uses words
		if got := sqltest.QueryInt(t, s.DB, "SELECT "+strings.ReplaceAll(mysqlstore.Primary, "@@read_only", value)); got != want {
			t.Errorf("with read_only = %s: the Primary condition is %d, want %d", value, got, want)
		}
	}
}

func TestF15TablesAreEmptied(t *testing.T) {
	testenv.SkipIfShort(t)
	expectQuarantineAfter(t, func(db *sql.DB, server *mysqltest.Server) func() *mysqltest.Server {
		return func() *mysqltest.Server {
			execute(t, db, "TRUNCATE leader_elections", "TRUNCATE leader_terms")
			return server
		}
	})
}

// After a failover, a DNS name may briefly resolve to the old primary, which is now a replica.
func TestF13NameResolvesToAReplicaForAWhile(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary := start(t)
	at := map[bool]string{false: address(primary.Addr()), true: address(primary.Backup()("--server-id=2", "--read-only").Addr())}
	name := &sqltest.Name{Of: mysql.MySQLDriver{}, Target: at[false]}
	db := sql.OpenDB(name)
	defer func() { _ = db.Close() }()
	db.SetMaxIdleConns(3)
	sqltest.LeavesReplicas(fixture{T: t, DB: db, Key: "jobs", Store: mysqlstore.New(db)}.AfterQuarantine(), func(toReplica bool) {
		name.Target = at[toReplica]
		if toReplica {
			db.SetMaxIdleConns(0)
			db.SetMaxIdleConns(3)
		}
	})
}
