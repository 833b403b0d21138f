package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file runs the procedures for backups and for the maintenance of a store.

// restoreUnderALeader takes a backup, lets another term start, and restores the backup. The leader
// must keep its term, although the restored data names another leader.
func (f *fleet) restoreUnderALeader(backup func() (restore func())) {
	f.Helper()
	first := f.launch()
	restore := backup()
	f.leader(0, "step-down")
	f.awaitEnd(first)
	leader := f.awaitLeader()
	restore()
	f.expectSameTerm(leader)
}

func TestProcedureRestoreRedis(t *testing.T) {
	procedure(t, func(f *fleet) {
		server := startRedis(t)
		f.use(redisURL(server.Addr()))
		f.restoreUnderALeader(func() func() {
			server.SaveSnapshot()
			return server.RestartFromSnapshot
		})
	})
}

func TestProcedureRestorePostgresBaseBackup(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := startPostgres(t)
		f.use(postgresURL(server.Addr()))
		f.restoreUnderALeader(func() func() {
			backup := server.Backup(false)
			return func() { server.Restore(backup) }
		})
	})
}

func TestProcedureRestorePostgresDump(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := startPostgres(t)
		url := server.URL()
		f.use(postgresURL(server.Addr()))
		f.restoreUnderALeader(func() func() {
			dump := must.Run(t, exec.Command(postgrestest.Program(t, "pg_dump"), "--clean", url))
			return func() { psql(t, url, string(dump)) }
		})
	})
}

// The manual's pattern must match the election tables in any schema, and no table of an application.
func TestProcedureCopyPostgresToStaging(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		production := startPostgresWithoutTables(t)
		staging := startPostgresWithoutTables(t)
		psql(t, production.URL(), "CREATE TABLE leader_board AS SELECT generate_series(1, 200)")
		psql(t, production.URL(), call("schema", "--schema", "elections", "--grant", "elector").stdout)
		f.use(postgresURL(production.Addr()) + "&schema=elections")
		f.launch()

		option := docexample.Span(t, docexample.Section(t, storePages+"choosing.md", "### Dumps and staging copies"), "^--exclude")
		dump := exec.Command("sh", "-c", `"$0" `+option+` "$1"`, postgrestest.Program(t, "pg_dump"), production.URL())
		psql(t, staging.URL(), string(must.Run(t, dump)))

		if got := psql(t, staging.URL(), "SELECT count(*) FROM leader_board"); got != "200" {
			t.Errorf("the copy of leader_board has %s rows, want 200", got)
		}
		f.stopAll()
		f.use(postgresURL(staging.Addr()) + "&schema=elections")
		f.launch()
		f.losesRecords = true
	})
}

func TestProcedureRestoreMySQLDump(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server := startMySQL(t)
		client := func(name string, args ...string) *exec.Cmd {
			login := []string{"--no-defaults", "--host=127.0.0.1", "--port=" + strconv.Itoa(server.Port), "--user=root"}
			return exec.Command(servertest.Program(t, name, "apt-get install mariadb-client"), slices.Concat(login, args)...)
		}
		f.use(mysqlURL(server.Addr()))
		f.restoreUnderALeader(func() func() {
			restore := client("mysql", "jobs")
			restore.Stdin = bytes.NewReader(must.Run(t, client("mysqldump", "--single-transaction", "jobs")))
			return func() { must.Run(t, restore) }
		})
	})
}

func TestProcedureRestoreEtcd(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		cluster := startEtcd(t, 1) // restoring three members can outlast the lease
		f.use(etcdURL(cluster))
		f.restoreUnderALeader(func() func() {
			file := filepath.Join(f.dir, "snapshot")
			etcdctl(t, cluster.Members[0], "snapshot", "save", file)
			return func() { cluster.Restore(file) } // with a new cluster token
		})
	})
}

func TestProcedureRestoreDirectory(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		dir := filepath.Join(f.dir, "elections")
		f.use("file://" + dir)
		f.restoreUnderALeader(func() func() {
			await(t, "a copy that no heartbeat has disturbed", func() bool {
				return os.RemoveAll(dir+".backup") == nil && exec.Command("cp", "-a", dir, dir+".backup").Run() == nil
			})
			return func() {
				must.Succeed(t, os.Rename(dir, dir+".old"))
				// cp fails if a candidate recreates a directory between cp's check and its own mkdir.
				await(t, "a complete restore", func() bool { return exec.Command("cp", "-aT", dir+".backup", dir).Run() == nil })
			}
		})
	})
}

func TestProcedureDefragmentEtcdAndReplaceALostDisk(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		cluster := startEtcd(t, 3)
		f.use(etcdURL(cluster))
		leader := f.launch()

		for _, member := range cluster.Members {
			etcdctl(t, member, "defrag")
		}
		f.expectSameTerm(leader)

		healthy, lost := cluster.Members[0], cluster.Members[2]
		lost.Kill()
		must.Succeed(t, os.RemoveAll(lost.Data()))
		time.Sleep(defaultTTL / 2) // until an operator notices

		member := regexp.MustCompile(`(?m)^(\w+), started, (\w+), (\S+), http://` + lost.Addr()).FindStringSubmatch(etcdctl(t, healthy, "member", "list"))
		if member == nil {
			t.Fatalf("etcdctl does not list the member at %s", lost.Addr())
		}
		etcdctl(t, healthy, "member", "remove", member[1])
		printed := etcdctl(t, healthy, "member", "add", member[2], "--peer-urls", member[3])
		for _, setting := range regexp.MustCompile(`(?m)^ETCD_(\w+)="(.*)"`).FindAllStringSubmatch(printed, -1) {
			addFlags(lost.Server, "--"+strings.ToLower(strings.ReplaceAll(setting[1], "_", "-")), setting[2])
		}
		lost.Start()

		f.expectSameTerm(leader)
	})
}

func TestProcedureShutDownAMachineWithEtcd(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		cluster := startEtcd(t, 3)
		f.use(etcdURL(cluster))
		first := f.launch()
		machine := cluster.Members[slices.IndexFunc(cluster.Members, func(member *servertest.Member) bool {
			return strings.Split(etcdctl(t, member, "endpoint", "status"), ", ")[4] == "true" // the Raft leader
		})]

		f.leader(0, "step-down")
		f.stop(first.id)
		leader := f.awaitLeader()
		machine.Kill()

		f.expectSameTerm(leader)
	})
}

func TestProcedureRemoveTables(t *testing.T) {
	nightly(t)
	t.Parallel()
	removeAndRecreate := func(f *fleet, drop, create func()) {
		f.launch()

		f.stopAll()
		drop()

		f.expectIn(f.leader(exit.Failed, "status"), "table is missing")
		create() // for the ending
		f.losesRecords = true
	}
	t.Run("PostgreSQL", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startPostgres(t)
			f.use(postgresURL(server.Addr()))
			removeAndRecreate(f,
				func() { psql(t, server.URL(), call("schema", "--drop").stdout) },
				func() { createPostgresTables(t, server) })
		})
	})
	t.Run("MySQL", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := startMySQL(t)
			f.use(mysqlURL(server.Addr()))
			removeAndRecreate(f,
				func() { mysql(t, server, "USE jobs; "+call("schema", "--mysql", "--drop").stdout) },
				func() { mysql(t, server, "USE jobs; "+call("schema", "--mysql").stdout) })
		})
	})
}
