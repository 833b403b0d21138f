package e2e

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// This file runs the procedures that move an election to another SQL server or schema. A proxy
// stands in for a host name: after Redirect, open connections stay with the old server.

// endLagSoon lets a blocked replication link continue a second later. A replica that is promoted
// without waiting therefore still lacks the latest writes.
func endLagSoon(link *servertest.Proxy) { time.AfterFunc(time.Second, link.Restore) }

const makeReadOnly = "ALTER SYSTEM SET default_transaction_read_only = on; SELECT pg_reload_conf()"

// awaitPostgresReplica waits until replica has applied everything that primary has written so far.
func awaitPostgresReplica(t *testing.T, primary, replica *postgrestest.Server) {
	t.Helper()
	end := psql(t, primary.URL(), "SELECT pg_current_wal_flush_lsn()")
	await(t, "the replica to catch up", func() bool {
		time.Sleep(100 * time.Millisecond)
		return psql(t, replica.URL(), "SELECT pg_last_wal_replay_lsn() >= '"+end+"'") == "t"
	})
}

// The old primary keeps running, and the replica has not yet received the job's record.
func TestProcedurePostgresSwitchover(t *testing.T) {
	t.Parallel()
	for _, attributes := range []string{"any", "read-write"} {
		t.Run("target_session_attrs="+attributes, func(t *testing.T) {
			procedure(t, func(f *fleet) {
				old := startPostgres(t)
				name := servertest.NewProxy(t, old.Addr())
				f.application = startPostgresApplication(t, old, name.Addr())
				next := old.Backup(false)
				link := servertest.NewProxy(t, old.Addr())
				next.Follow(link.Addr())
				f.use(strings.Replace(postgresURL(name.Addr()), "read-write", attributes, 1))
				link.BlackHole()
				leader := f.launch()

				psql(t, old.URL(), makeReadOnly)
				endLagSoon(link)
				awaitPostgresReplica(t, old, next)
				next.Promote()
				name.Redirect(next.Addr())

				f.expectSameTerm(leader)
				f.restartStore = next.Restart
			})
		})
	}
}

// After a clean shutdown, the old primary can become a replica with its own files and settings.
func TestProcedurePostgresSwitchBack(t *testing.T) {
	procedure(t, func(f *fleet) {
		first := startPostgres(t)
		second := first.Backup(false)
		second.Follow(first.Addr())
		name := servertest.NewProxy(t, first.Addr())
		f.application = startPostgresApplication(t, first, name.Addr())
		f.use(postgresURL(name.Addr()))
		f.launch()
		switchOver := func(from, to *postgrestest.Server) {
			psql(t, from.URL(), makeReadOnly)
			awaitPostgresReplica(t, from, to)
			from.ShutDown()
			to.Promote()
			name.Redirect(to.Addr())
			from.Follow(to.Addr())
			psql(t, from.URL(), "ALTER SYSTEM RESET default_transaction_read_only; SELECT pg_reload_conf()")
		}

		switchOver(first, second)
		f.awaitNewTerm()

		switchOver(second, first)
		f.awaitNewTerm()
		f.restartStore = first.Restart
	})
}

func TestProcedureMySQLFailoverAndFailback(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		first := startMySQL(t, "--log-bin=log", "--server-id=1")
		second := mysqltest.Start(t, "--log-bin=log", "--server-id=2", "--read-only")
		replicate := func(replica *mysqltest.Server, primary string) {
			host, port, _ := strings.Cut(primary, ":")
			mysql(t, replica, fmt.Sprintf("CHANGE MASTER TO MASTER_HOST='%s', MASTER_PORT=%s, MASTER_USER='root'; START SLAVE", host, port))
		}
		setReadOnly := func(server *mysqltest.Server, value string) {
			mysql(t, server, "SET GLOBAL read_only = "+value)
			addFlags(server.Server, "--read-only="+value) // stands in for the configuration file
		}
		name := servertest.NewProxy(t, first.Addr())
		link := servertest.NewProxy(t, first.Addr())
		switchOver := func(from, to *mysqltest.Server) {
			setReadOnly(from, "1")
			endLagSoon(link)
			awaitMySQLReplica(t, from, to)
			mysql(t, to, "STOP SLAVE; RESET SLAVE ALL")
			setReadOnly(to, "0")
			name.Redirect(to.Addr())
		}
		f.application = startMySQLApplication(t, first, name.Addr())
		replicate(second, link.Addr())
		awaitMySQLReplica(t, first, second)
		f.use(mysqlURL(name.Addr()))
		link.BlackHole()
		leader := f.launch()

		switchOver(first, second)
		f.expectSameTerm(leader)

		second.Restart()
		replicate(first, second.Addr())
		leader = f.awaitNewTerm()

		switchOver(second, first)
		f.expectSameTerm(leader)
		f.restartStore = first.Restart
	})
}

// awaitMySQLReplica waits until replica has applied everything that primary has written so far.
func awaitMySQLReplica(t *testing.T, primary, replica *mysqltest.Server) {
	t.Helper()
	rows, err := sqltest.Open(t, "mysql", "root@tcp("+primary.Addr()+")/").QueryContext(t.Context(), "SHOW MASTER STATUS")
	must.Succeed(t, err)
	defer rows.Close()
	columns, err := rows.Columns()
	must.Succeed(t, err)
	var file, position string
	ignored := slices.Repeat([]any{new(any)}, len(columns)-2) // MySQL has more columns than MariaDB
	rows.Next()
	must.Succeed(t, errors.Join(rows.Scan(append([]any{&file, &position}, ignored...)...), rows.Err()))

	wait := fmt.Sprintf("SELECT COALESCE(MASTER_POS_WAIT('%s', %s, %v), -1)", file, position, testTimeout.Seconds())
	if sqltest.QueryInt(t, sqltest.Open(t, "mysql", "root@tcp("+replica.Addr()+")/"), wait) < 0 {
		t.Fatalf("the replica has not reached position %s of %s:\n%s", position, file, replica.Log())
	}
}

// The following procedures are in the comment of package postgresstore, and under "Schema" in
// docs/stores/postgres.md.

const moveTables = `CREATE SCHEMA elections; BEGIN;
	ALTER TABLE leader_elections SET SCHEMA elections; ALTER TABLE leader_terms SET SCHEMA elections;
	ALTER TABLE leader_candidates SET SCHEMA elections; ALTER TABLE leader_events SET SCHEMA elections; COMMIT;
	GRANT USAGE ON SCHEMA elections TO elector, operator`

func TestProcedureNameAndMovePostgresSchema(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := startPostgres(t)
		f.application = startPostgresApplication(t, server, server.Addr())
		url := postgresURL(server.Addr())
		f.use(url)
		f.launch()

		f.use(url + "&schema=" + psql(t, url, "SELECT relnamespace::regnamespace FROM pg_class WHERE oid = 'leader_elections'::regclass"))
		f.roll()
		f.expectStableLeader()

		f.stopAll()
		psql(t, server.URL(), moveTables)
		f.expectIn(f.leader(exit.Failed, "run", "--", "true"), "schema=elections in the URL") // with the old name
		f.use(url + "&schema=elections")
		f.launch()
		f.expectStableLeader()
	})
}

func TestProcedureChangePostgresSearchPath(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := startPostgres(t)
		f.use(postgresURL(server.Addr()))
		f.launch()

		f.stopAll()
		psql(t, server.URL(), moveTables+"; ALTER ROLE elector SET search_path = elections")
		f.launch()
		f.restartStore = server.Restart
	})
}
