package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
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

const (
	postgresPage = storePages + "postgres.md"
	mysqlPage    = storePages + "mysql.md"
)

// runSetupProgram runs the program of a store's page until it is elected.
func runSetupProgram(t *testing.T, program string, env ...string) {
	t.Helper()
	instance := docexample.NewFleet(t, program).Start(env...)
	instance.Await("scheduling, in term")
	instance.Stop()
}

func (f *fleet) postgresReader(server *postgrestest.Server) reader {
	f.Helper()
	login := fmt.Sprint("--host=127.0.0.1 --username=postgres --port=", server.Port)
	return reader{
		fleet:        f,
		page:         postgresPage,
		placeholders: []string{"host1:5432", byName(server.Addr()), "mydb", "postgres"},
		profile:      shellFunction("psql", postgrestest.Program(f.T, "psql"), login),
	}
}

// The application also replicates all of its tables to a subscriber.
func TestProcedureSetUpPostgres(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := startPostgresWithoutTables(t, "wal_level=logical")
		f.application = startPostgresApplication(t, server, server.Addr())
		subscriber := postgrestest.Start(t)
		psql(t, server.URL(), "CREATE PUBLICATION everything FOR ALL TABLES")
		psql(t, subscriber.URL(), applicationTables+"CREATE SUBSCRIPTION everything CONNECTION '"+server.URL()+"' PUBLICATION everything")

		if strings.Contains(docexample.Section(t, postgresPage, "## Before production"), "on each subscriber") {
			psql(t, subscriber.URL(), call("schema").stdout)
		}
		r := f.postgresReader(server)
		runSetupProgram(t, r.block("package main"), "DATABASE_URL="+postgresApplicationURL(server.Addr()))
		r.run(r.block("leader schema --grant"))
		r.connect("export LEADER_STORE=")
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

		r := f.postgresReader(server)
		r.run(r.block("leader schema --schema"))
		program := replaceMatch(t, r.block("package main"), `(?s)\tfor ctx.Err\(\) == nil \{.*?\n\t\}\n`, "")
		program = replaceMatch(t, program, `\t"(errors|time)"\n`, "")
		program = r.withStore(program, "store := postgresstore.New(db, postgresstore.WithSchema")
		runSetupProgram(t, program, "DATABASE_URL="+postgresURL(server.Addr()))
		r.connect("export LEADER_STORE='postgres://elector:PASSWORD@host1:5432/mydb?schema")
		f.launch()

		f.expectCleanReport()
		const schemas = "SELECT DISTINCT schemaname FROM pg_tables WHERE tablename LIKE 'leader%'"
		if got := psql(t, server.URL(), schemas); got != "elections" {
			t.Errorf("got election tables in the schemas %q, want them only in elections", got)
		}
		f.restartStore = server.Restart
	})
}

// The application's transactions occupy all connections of its own pool.
func TestProcedureSetUpPostgresBehindPgbouncer(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		const poolSize = 3
		server := startPostgresWithoutTables(t)
		f.application = startPostgresApplication(t, server, server.Addr())
		users := write(t, server.Dir, "userlist.txt", fmt.Sprintf("%q %q\n%q %q\n", "app", "app", "elector", userPassword), 0o644)
		pooler, err := url.Parse(server.Pooler(t,
			"auth_type = scram-sha-256",
			"auth_file = "+users,
			fmt.Sprint("default_pool_size = ", poolSize),
			"[databases]",
			fmt.Sprint("postgres = host=127.0.0.1 port=", server.Port),
		))
		must.Succeed(t, err)
		busy := sqltest.Open(t, "pgx", postgresApplicationURL(pooler.Host)+"&default_query_exec_mode=exec")
		for range poolSize {
			beginWith(t, busy)
		}
		awaitListener := func(election string) {
			await(t, "a follower of "+election+" to receive notifications", func() bool {
				time.Sleep(100 * time.Millisecond)
				return psql(t, server.URL(), "SELECT count(*) FROM leader_candidates WHERE listener <> '' AND key = '"+election+"'") != "0"
			})
		}

		r := f.postgresReader(server)
		r.placeholders = append(r.placeholders, "host1:6432", byName(pooler.Host))
		r.run(r.block("leader schema --grant"))
		programs := docexample.NewFleet(t, r.withStore(r.block("package main"), "store := postgresstore.New(db, pgxlisten.To(os."))
		first := programs.Start(r.exported("export DATABASE_URL=")...)
		first.Await("scheduling, in term")
		second := programs.Start(r.exported("export DATABASE_URL=")...)
		awaitListener("scheduler")
		first.Stop()
		second.Await("scheduling, in term")
		second.Stop()
		r.connect("export LEADER_STORE='postgres://elector:PASSWORD@host1:6432")
		f.launch()

		awaitListener("jobs")
		f.expectCleanReport()
	})
}

func TestProcedureSetUpMySQL(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := mysqltest.Start(t)
		f.application = startMySQLApplication(t, server, server.Addr())

		runSetupProgram(t, docexample.Programs(t, mysqlPage)[0], "DATABASE_DSN="+mysqlApplicationDSN(server.Addr()))
		addMySQLUser(t, server, "elector", userPassword)
		f.use(mysqlURL(server.Addr()))
		f.launch()

		f.expectCleanReport()
		f.restartStore = server.Restart
	})
}

func TestProcedureSetUpMySQLWithTheCommand(t *testing.T) {
	nightly(t) // only the nightly job installs the client
	procedure(t, func(f *fleet) {
		client := servertest.Program(t, "mysql", "apt-get install mariadb-client")
		server := mysqltest.Start(t)
		f.application = startMySQLApplication(t, server, server.Addr())
		r := reader{
			fleet:        f,
			page:         mysqlPage,
			placeholders: []string{"host1:3306", byName(server.Addr()), "mydb", "jobs", "'PASSWORD'", "'" + userPassword + "'"},
			profile:      shellFunction("mysql", client, fmt.Sprint("--no-defaults --host=127.0.0.1 --user=root --port=", server.Port)),
		}

		mysql(t, server, r.block("CREATE USER"))
		r.run(r.block("leader schema --mysql"))
		r.connect("export LEADER_STORE=")
		f.launch()

		f.expectCleanReport()
		f.restartStore = server.Restart
	})
}

func TestProcedureSetUpEtcd(t *testing.T) {
	procedure(t, func(f *fleet) {
		cluster := startEtcd(t, 3) // grants the page's permission
		f.application = startEtcdApplication(t, cluster.Members[0])
		members := byName(strings.Join(cluster.Endpoints(), ","))
		r := reader{fleet: f, page: etcdPage, placeholders: []string{"host1:2379,host2:2379,host3:2379", members}}

		r.connect("export LEADER_STORE=")
		f.launch()

		f.expectCleanReport()
		f.restartStore = func() {
			cluster.Kill()
			cluster.Start()
		}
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
		pod := configOf(servertest.ServiceAccount) // stands in for the credentials that a pod mounts
		run := func(args ...string) *exec.Cmd {
			return exec.Command(kubectl, append([]string{"--kubeconfig", admin, "--cache-dir", f.dir}, args...)...)
		}
		must.Run(t, run("create", "configmap", "orders", "--from-literal=all="+orderLines))
		f.application = func(context.Context) (int, error) {
			orders, err := run("get", "configmap", "orders", "--output=jsonpath={.data.all}").Output()
			return strings.Count(string(orders), "order"), err
		}

		r := reader{
			fleet: f,
			page:  storePages + "kubernetes.md",
			profile: shellFunction("kubectl", kubectl, fmt.Sprintf("--kubeconfig '%s' --cache-dir '%s'", admin, f.dir)) +
				fmt.Sprintf("export KUBECONFIG='%s'", pod),
		}
		for _, election := range []string{"scheduler", "jobs", "jobs-daily"} {
			manifest := strings.NewReplacer("name: scheduler", "name: "+election, "[scheduler]", "["+election+"]").
				Replace(contentOf("../../../deploy/kubernetes/lease.yaml"))
			manifest = strings.Replace(manifest, "ServiceAccount, name: "+election, "ServiceAccount, name: "+servertest.ServiceAccount, 1)
			write(t, f.dir, "lease.yaml", manifest, 0o600)
			r.run(fmt.Sprintf("cd '%s'\n%s", f.dir, r.block("kubectl apply")))
		}
		r.connect("export LEADER_STORE=", "KUBECONFIG="+pod)
		f.launch()

		f.expectCleanReport()
	})
}

func TestProcedureSetUpADirectory(t *testing.T) {
	procedure(t, func(f *fleet) {
		dir := t.TempDir()
		f.application = startFileApplication(t, dir)

		r := reader{fleet: f, page: storePages + "files.md", placeholders: []string{"/var/lib/leader", dir}}
		quickStart := docexample.Programs(t, "../../../README.md")[0]
		instance := docexample.NewFleet(t, r.withStore(quickStart, "store := ")).Start()
		instance.Await("sending the invoices")
		instance.Stop()
		f.expectIn(callOn("file://"+dir, "list").stdout, "invoices")
		r.connect("export LEADER_STORE=")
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

			statement := docexample.Span(t, contentOf(postgresPage), "idle_in_transaction")
			statement = strings.Replace(statement, "myuser", "app", 1)
			work := sqltest.Open(t, "pgx", url)
			must.Succeed(t, beginWith(t, work, statement).Commit()) // an earlier transaction of the work
			parameters := docexample.Span(t, contentOf(storePages+"../guides/fencing.md"), "idle_in_transaction")
			fencedWork := sqltest.Open(t, "pgx", url+"&"+parameters)

			f.expectOnlyTheWorkToTimeOut(sqltest.Open(t, "pgx", url), beginWith(t, work, statement), beginWith(t, fencedWork))
		})
	})
	t.Run("MySQL or MariaDB", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startMySQL(t)
			f.application = startMySQLApplication(t, server, server.Addr())
			f.use(mysqlURL(server.Addr()))
			dsn := mysqlApplicationDSN(server.Addr())
			setting := "idle_transaction_timeout"
			if sqltest.QueryInt(t, sqltest.Open(t, "mysql", dsn), "SELECT version() LIKE '%MariaDB%'") == 0 {
				setting = "wait_timeout"
			}

			parameter := docexample.Span(t, contentOf(mysqlPage), setting)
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
