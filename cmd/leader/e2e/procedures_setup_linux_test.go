package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// This file follows the setup steps of the stores other than Redis, on servers that an application
// uses.

// runSetupProgram runs the program of a store's page until it is elected.
func runSetupProgram(t *testing.T, page string, env ...string) {
	t.Helper()
	instance := docexample.NewFleet(t, docexample.Programs(t, storePages+page)[0]).Start(env...)
	instance.Await("scheduling, in term")
	instance.Stop()
}

// The application also replicates all of its tables to a subscriber.
func TestProcedureSetUpPostgres(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := startPostgresWithoutTables(t, "wal_level=logical")
		f.application = startPostgresApplication(t, server, server.Addr())
		subscriber := postgrestest.Start(t)
		psql(t, server.URL(), "CREATE PUBLICATION everything FOR ALL TABLES")
		psql(t, subscriber.URL(), applicationTables+"CREATE SUBSCRIPTION everything CONNECTION '"+server.URL()+"' PUBLICATION everything")

		if strings.Contains(docexample.Section(t, storePages+"postgres.md", "## Setup"), "on each subscriber") {
			psql(t, subscriber.URL(), call("schema").stdout)
		}
		runSetupProgram(t, "postgres.md", "DATABASE_URL="+postgresApplicationURL(server.Addr()))
		createPostgresTables(t, server)
		f.use(postgresURL(server.Addr()))
		f.launch()

		f.expectCleanReport()
		psql(t, postgresApplicationURL(server.Addr()), "INSERT INTO visits VALUES (2)")
		await(t, "the application's row to reach the subscriber", func() bool {
			time.Sleep(100 * time.Millisecond)
			return psql(t, subscriber.URL(), "SELECT count(*) FROM visits WHERE page = 2") == "1"
		})
		f.restartStore = server.Restart
	})
}

func TestProcedureSetUpPostgresWithASchema(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := startPostgresWithoutTables(t)
		f.application = startPostgresApplication(t, server, server.Addr())

		psql(t, server.URL(), call("schema", "--schema", "elections", "--grant", "elector").stdout)
		f.use(postgresURL(server.Addr()) + "&schema=elections")
		f.launch()

		f.expectCleanReport()
		f.restartStore = server.Restart
	})
}

func TestProcedureSetUpMySQL(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := mysqltest.Start(t)
		f.application = startMySQLApplication(t, server, server.Addr())

		runSetupProgram(t, "mysql.md", "DATABASE_DSN="+mysqlApplicationDSN(server.Addr()))
		addMySQLUser(t, server, "elector", userPassword)
		f.use(mysqlURL(server.Addr()))
		f.launch()

		f.expectCleanReport()
		f.restartStore = server.Restart
	})
}

func TestProcedureSetUpEtcd(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := etcdLogins(t)
		f.application = server.application

		f.use(server.url)
		f.launch()

		f.expectCleanReport()
		f.restartStore = server.restart
	})
}

func TestProcedureSetUpKubernetes(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		kubectl := servertest.Program(t, "kubectl", "make setup-rest")
		server := servertest.StartKubernetes(t)
		configOf := func(user string) string {
			return write(t, t.TempDir(), "kubeconfig", fmt.Sprintf(kubeconfig, server.Addr(), user), 0o600)
		}
		admin := configOf(servertest.Admin)
		run := func(args ...string) *exec.Cmd {
			return exec.Command(kubectl, append([]string{"--kubeconfig", admin, "--cache-dir", f.dir}, args...)...)
		}
		must.Run(t, run("create", "configmap", "orders", "--from-literal=all="+orderLines))
		f.application = func(context.Context) (int, error) {
			orders, err := run("get", "configmap", "orders", "--output=jsonpath={.data.all}").Output()
			return strings.Count(string(orders), "order"), err
		}

		for _, election := range []string{"jobs", "jobs-daily"} {
			manifest := strings.NewReplacer("name: scheduler", "name: "+election, "[scheduler]", "["+election+"]").
				Replace(contentOf("../../../deploy/kubernetes/lease.yaml"))
			manifest = strings.Replace(manifest, "ServiceAccount, name: "+election, "ServiceAccount, name: "+servertest.ServiceAccount, 1)
			must.Run(t, run("apply", "--filename", write(t, f.dir, "lease.yaml", manifest, 0o600)))
		}
		f.use("kubernetes://default?kubeconfig=" + configOf(servertest.ServiceAccount))
		f.launch()

		f.expectCleanReport()
	})
}

func TestProcedureSetUpADirectory(t *testing.T) {
	procedure(t, func(f *fleet) {
		dir := t.TempDir()
		f.application = startFileApplication(t, dir)

		f.use("file://" + dir)
		f.launch()

		f.expectCleanReport()
	})
}

// The work and the rest of the application log in as the same user.
func TestProcedureLimitIdleTransactions(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startPostgres(t)
			f.application = startPostgresApplication(t, server, server.Addr())
			f.use(postgresURL(server.Addr()))
			url := postgresApplicationURL(server.Addr())

			statement := docexample.Span(t, contentOf(storePages+"postgres.md"), "idle_in_transaction")
			statement = strings.Replace(statement, "myuser", "app", 1)
			work := sqltest.Open(t, "pgx", url)
			must.Succeed(t, beginWith(t, work, statement).Commit()) // an earlier transaction of the work
			parameters := docexample.Span(t, contentOf(storePages+"../guides/fencing.md"), "idle_in_transaction")
			fencedWork := sqltest.Open(t, "pgx", url+"&"+parameters)

			f.expectOnlyTheWorkToTimeOut(sqltest.Open(t, "pgx", url), beginWith(t, work, statement), beginWith(t, fencedWork))
		})
	})
	t.Run("MariaDB", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startMySQL(t)
			f.application = startMySQLApplication(t, server, server.Addr())
			f.use(mysqlURL(server.Addr()))
			dsn := mysqlApplicationDSN(server.Addr())
			if sqltest.QueryInt(t, sqltest.Open(t, "mysql", dsn), "SELECT version() LIKE '%MariaDB%'") == 0 {
				t.Skip("MySQL has no such setting")
			}

			parameter := docexample.Span(t, contentOf(storePages+"mysql.md"), "idle_transaction_timeout")
			work := sqltest.Open(t, "mysql", dsn+"?"+parameter)

			f.expectOnlyTheWorkToTimeOut(sqltest.Open(t, "mysql", dsn), beginWith(t, work))
		})
	})
}

// beginWith starts a transaction that executes the statements, and then reads a table.
func beginWith(t *testing.T, db *sql.DB, statements ...string) *sql.Tx {
	t.Helper()
	tx, err := db.BeginTx(t.Context(), nil)
	must.Succeed(t, err)
	for _, statement := range append(statements, "SELECT count(*) FROM orders") {
		_, err := tx.ExecContext(t.Context(), statement)
		must.Succeed(t, err)
	}
	return tx
}

// expectOnlyTheWorkToTimeOut leaves the work's transactions and one of another pool idle for longer
// than the manual's timeout.
func (f *fleet) expectOnlyTheWorkToTimeOut(otherPool *sql.DB, work ...*sql.Tx) {
	f.Helper()
	other := beginWith(f.T, otherPool)
	timedOut := time.After(13 * time.Second)
	f.launch()
	<-timedOut

	if err := other.Commit(); err != nil {
		f.problemf("the application's idle transaction: got error %v, want it to commit", err)
	}
	for i, tx := range work {
		if tx.Commit() == nil {
			f.problemf("the work's idle transaction %d was committed, want it to be aborted", i)
		}
	}
}
