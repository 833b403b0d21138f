package e2e

import (
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// everyStore starts each kind of store, and returns its URL.
var everyStore = map[string]func(t *testing.T) string{
	"Redis":      func(t *testing.T) string { return redistest.Start(t).URL() },
	"PostgreSQL": func(t *testing.T) string { return startPostgres(t).URL() },
	"MySQL":      func(t *testing.T) string { return mysqlURL("root", startMySQL(t).Addr()) },
	"etcd":       func(t *testing.T) string { return etcdURL(servertest.StartEtcd(t, 1)) },
	"files":      func(t *testing.T) string { return "file://" + t.TempDir() },
}

// onEveryStore runs a procedure once for each kind of store. With -short, it uses only Redis.
func onEveryStore(t *testing.T, steps func(f *fleet)) {
	t.Parallel()
	for name, start := range everyStore {
		t.Run(name, func(t *testing.T) {
			if name != "Redis" {
				nightly(t)
			}
			procedure(t, func(f *fleet) {
				f.use(start(t))
				steps(f)
			})
		})
	}
}

// redisCLI runs a command with redis-cli, and returns its output.
func redisCLI(t *testing.T, server *redistest.Server, args ...string) string {
	t.Helper()
	return string(must.Run(t, exec.Command(servertest.Program(t, "redis-cli", servertest.Setup), append([]string{"-e", "-p", strconv.Itoa(server.Port)}, args...)...)))
}

// startPostgres starts a server that has the election tables.
func startPostgres(t *testing.T, settings ...string) *postgrestest.Server {
	t.Helper()
	server := postgrestest.Start(t, settings...)
	psql(t, server.URL(), call("schema").stdout)
	return server
}

// psql runs a script, and returns the values that it selects.
func psql(t *testing.T, url, script string) string {
	t.Helper()
	command := exec.Command(postgrestest.Program(t, "psql"), "--set", "ON_ERROR_STOP=1", "--quiet", "--tuples-only", "--no-align", url)
	command.Stdin = strings.NewReader(script)
	return strings.TrimSpace(string(must.Run(t, command)))
}

// startMySQL starts a server that has the election tables in the database jobs.
func startMySQL(t *testing.T, settings ...string) *mysqltest.Server {
	t.Helper()
	server := mysqltest.Start(t, settings...)
	mysql(t, server, "CREATE DATABASE jobs; USE jobs; "+call("schema", "--mysql").stdout)
	return server
}

// mysql runs a script as the administrator.
func mysql(t *testing.T, server *mysqltest.Server, script string) {
	t.Helper()
	db := sqltest.Open(t, "mysql", "root@tcp("+server.Addr()+")/?multiStatements=true")
	defer db.Close()
	sqltest.Execute(t, db, script)
}

func mysqlURL(login, addr string) string { return "mysql://" + login + "@" + addr + "/jobs" }

func etcdURL(cluster *servertest.Etcd) string {
	return "etcd://" + strings.Join(cluster.Endpoints(), ",")
}

// etcdctl runs a command on one member, and returns its output.
func etcdctl(t *testing.T, member *servertest.Member, args ...string) string {
	t.Helper()
	return string(must.Run(t, etcdctlCommand(t, member, args...)))
}

func etcdctlCommand(t *testing.T, member *servertest.Member, args ...string) *exec.Cmd {
	t.Helper()
	program := servertest.Program(t, "etcdctl", "apt-get install etcd-client")
	return exec.Command(program, append([]string{"--endpoints", member.Addr(), "--dial-timeout=30s", "--command-timeout=30s"}, args...)...)
}

// addFlags adds command-line flags to the later starts of a server.
func addFlags(server *servertest.Server, flags ...string) {
	plain := server.Command
	server.Command = func() *exec.Cmd {
		command := plain()
		command.Args = append(command.Args, flags...)
		return command
	}
}
