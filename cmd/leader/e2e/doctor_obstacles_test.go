//go:build unix

package e2e

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// expectHeadline runs leader doctor until it exits with the status and its first line contains the
// words. It retries because a server applies a change after a moment, and a busy machine is slow.
func expectHeadline(t *testing.T, url, key string, status int, words ...string) {
	t.Helper()
	for deadline := time.Now().Add(2 * testTimeout); ; {
		got := callOn(url, "doctor", "--key", key)
		headline, _, _ := strings.Cut(got.stdout, "\n")
		if got.status == status && !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(headline, word) }) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("got exit status %d and %q, want %d and a first line with %q", got.status, got.stdout+got.stderr, status, words)
		}
	}
}

// session opens one connection to the SQL server of a store.
func session(t *testing.T, url string) *sql.Conn {
	t.Helper()
	store, err := stores.Location{URL: url}.Open()
	must.Succeed(t, err)
	t.Cleanup(store.Close)
	var db *sql.DB
	switch backend := store.Backend().(type) {
	case stores.Postgres:
		db = backend.DB
	case stores.MySQL:
		db = backend.DB
	}
	conn, err := db.Conn(t.Context())
	must.Succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func execute(t *testing.T, conn *sql.Conn, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		if _, err := conn.ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("executing %s: %v", statement, err)
		}
	}
}

// holdLocks runs statements in a transaction while a candidate is blocked by it, and expects the
// doctor to name the transaction's process.
func holdLocks(t *testing.T, url, ownProcess string, locks [][]string) {
	startRun(t, url, "--key", "nightly", "--ttl", "1s", "--", "true").expectStatus(0)
	conn := session(t, url)
	var process int
	must.Succeed(t, conn.QueryRowContext(t.Context(), ownProcess).Scan(&process))
	for _, statements := range locks {
		execute(t, conn, append([]string{"BEGIN"}, statements...)...)
		blocked := startRun(t, url, "--key", "nightly", "--ttl", "1s", "--", "true")
		expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", fmt.Sprintf("process %d (user ", process), "holds a lock")
		expectHeadline(t, url, "other", 0, "a candidate can be elected")
		execute(t, conn, "ROLLBACK")
		blocked.expectStatus(0)
	}
	expectHeadline(t, url, "nightly", 0, "a candidate can be elected")
}

func TestDoctorNamesTheTransactionThatBlocksAnElection(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		holdLocks(t, postgresWithTables(t, "--schema", "Our leaders")+"&schema=Our+leaders", "SELECT pg_backend_pid()", [][]string{
			{"SAVEPOINT nested", `SELECT term FROM "Our leaders".leader_terms WHERE key = 'nightly' FOR SHARE`, "RELEASE nested"},
			{`SELECT key FROM "Our leaders".leader_elections WHERE key = 'nightly' FOR UPDATE`},
		})
	})
	t.Run("MySQL", func(t *testing.T) {
		t.Parallel()
		url := mysqlWithSchema(t, call("schema", "--mysql", "--grant", "worker@127.0.0.1").stdout+"GRANT PROCESS /*!80000 , SELECT */ ON *.* TO worker@127.0.0.1;")
		holdLocks(t, url, "SELECT CONNECTION_ID()", [][]string{
			{"SELECT term FROM leader_terms WHERE election = 'nightly' LOCK IN SHARE MODE"},
			{"SELECT version FROM leader_elections WHERE election = 'nightly' FOR UPDATE"},
		})
	})
	t.Run("MySQL without the PROCESS privilege", func(t *testing.T) {
		t.Parallel()
		url := mysqlWithTables(t)
		startRun(t, url, "--key", "nightly", "--ttl", "1s", "--", "true").expectStatus(0)
		execute(t, session(t, url), "BEGIN", "SELECT term FROM leader_terms WHERE election = 'nightly' LOCK IN SHARE MODE")
		expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "another session holds a lock")
	})
}

func TestDoctorNamesWhyPostgreSQLTakesNoWrites(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for setting, want := range map[string]string{
		"default_transaction_read_only = on":    "the server is read-only",
		"synchronous_standby_names = 'replica'": "a synchronous replica is missing",
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			url := postgresWithTables(t)
			execute(t, session(t, url), "ALTER SYSTEM SET "+setting, "SELECT pg_reload_conf()")
			expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", want)
		})
	}
	t.Run("a read-only session is not a read-only server", func(t *testing.T) {
		t.Parallel()
		expectHeadline(t, postgresWithTables(t)+"&default_transaction_read_only=on", "nightly", exit.CheckFailed, "UNKNOWN", "this user can read the election")
	})
	t.Run("the driver rejects a read-only server", func(t *testing.T) {
		t.Parallel()
		url := postgresWithTables(t)
		onlyWritable := url + "&target_session_attrs=read-write"
		expectHeadline(t, onlyWritable+"&default_transaction_read_only=on", "nightly", exit.CheckFailed, "UNKNOWN")
		execute(t, session(t, url), "ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()")
		expectHeadline(t, onlyWritable, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "the server is read-only")
	})
}

func TestDoctorNamesAReadOnlyMySQL(t *testing.T) {
	t.Parallel()
	url := mysqlWithSchema(t, call("schema", "--mysql", "--grant", "worker@127.0.0.1").stdout+"SET GLOBAL read_only = ON;")
	expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "the server is read-only")
}

func TestDoctorNamesPausedWritesOfRedis(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redistest.Start(t)
	viewer := documentedUser(t, server, "viewer")
	must.Succeed(t, server.Client(t).Do(t.Context(), "CLIENT", "PAUSE", time.Hour.Milliseconds(), "WRITE").Err())
	for _, url := range []string{server.URL(), viewer} {
		expectHeadline(t, url, "jobs", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "Redis has paused writes")
	}
}

func TestDoctorOfEtcdNamesMembersThatAreDown(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	members := servertest.StartEtcd(t, 3).Members
	url := "etcd://" + members[0].Addr() // the doctor must find the others itself
	const allUp = "OK    topology     3 of 3 members are responding"
	expectIn(t, runDoctor(t, url, 0, func(text string) bool { return strings.Contains(text, allUp) }), allUp)
	startRun(t, url, append([]string{"--key", "nightly", "--ttl", "3s"}, readLineCommand...)...).awaitLog("leading")

	members[2].Kill()
	expectHeadline(t, url, "nightly", 0, "an etcd member is down: 2 of 3", members[2].Addr())
	members[1].Kill()
	expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "etcd has lost its quorum: 1 of 3")

	// Once the last member has noticed, it rejects requests instead of holding them.
	await(t, "the member to reject requests", func() bool {
		return strings.Contains(callOn(url, "status", "--key", "nightly").stderr, "etcdserver: no leader")
	})
	expectHeadline(t, url, "nightly", exit.CheckFailed, "NO LEADER CAN BE ELECTED", "etcd has lost its quorum: 1 of 3")
	withLogin := "etcd://app:secret@" + members[0].Addr() // a login needs the quorum too
	expectHeadline(t, withLogin, "nightly", exit.CheckFailed, "etcd has lost its quorum")
	if got := callOn(withLogin, "status", "--key", "nightly", "--timeout", "1s"); strings.Contains(got.stderr, "etcdserver: no leader") {
		t.Errorf("leader status: got %q, want its login to wait for a quorum", got.stderr)
	}
}
