package e2e

import (
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
)

// This file starts the servers of the procedures. Each has the users elector and operator, and each
// URL logs in as elector.

const (
	userPassword  = "p@ss/w#rd%1" // needs escaping in a URL
	adminPassword = "admin"
)

func loginOf(user string) string { return url.UserPassword(user, userPassword).String() }

// byName replaces the IP addresses in a URL with a host name.
func byName(url string) string { return strings.ReplaceAll(url, "127.0.0.1:", "localhost:") }

// everyStore starts each kind of store, and returns its URL.
var everyStore = map[string]func(t *testing.T) string{
	"Redis":      func(t *testing.T) string { return redisURL(startRedis(t).Addr()) },
	"PostgreSQL": func(t *testing.T) string { return postgresURL(startPostgres(t).Addr()) },
	"MySQL":      func(t *testing.T) string { return mysqlURL(startMySQL(t).Addr()) },
	"etcd":       func(t *testing.T) string { return etcdURL(startEtcd(t, 1)) },
	"files":      func(t *testing.T) string { return "file://" + t.TempDir() },
}

// onEveryStore runs a procedure once for each kind of store. With -few, it uses only Redis.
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

// startRedis starts a server that keeps its data, and its saved settings, across restarts.
func startRedis(t *testing.T, options ...redistest.Option) *redistest.Server {
	t.Helper()
	server := installRedisWithPassword(t, append(options, redistest.WithAOF())...)
	addRedisUsers(t, server)
	return server
}

// installRedisWithPassword starts a server as it was installed, with a password for the default user.
func installRedisWithPassword(t *testing.T, options ...redistest.Option) *redistest.Server {
	t.Helper()
	defaults := []redistest.Option{
		redistest.AsInstalled,
		redistest.WithConfig("requirepass", adminPassword),
		redistest.WithConfig("repl-diskless-sync-delay", "0"),
		redistest.WithConfig("bind", "127.0.0.1", "-::1"), // a replica tries only one address of localhost
	}
	return redistest.Start(t, slices.Concat(defaults, options)...)
}

// withReplicationLogin lets a server replicate from another one that has that password.
var withReplicationLogin = redistest.WithConfig("masterauth", adminPassword)

func redisURL(addr string) string { return byName("redis://" + loginOf("elector") + "@" + addr + "/3") }

// useRedis is like use for the server at addr, which may be a proxy to server. It uses TLS if the
// server does.
func (f *fleet) useRedis(server *redistest.Server, addr string) {
	certs := server.Certificates()
	if certs == nil {
		f.use(redisURL(addr))
		return
	}
	f.use(strings.Replace(redisURL(addr), "redis:", "rediss:", 1),
		"LEADER_TLS_CA="+certs.CAFile, "LEADER_TLS_CERT="+certs.Client.CertFile, "LEADER_TLS_KEY="+certs.Client.KeyFile)
}

// redisCLI runs a command with redis-cli as the administrator, and returns its output.
func redisCLI(t *testing.T, server *redistest.Server, args ...string) string {
	t.Helper()
	return string(must.Run(t, server.CLI(args...)))
}

// startPostgres starts a server that has the election tables. The server's own URL is the
// superuser's.
func startPostgres(t *testing.T, settings ...string) *postgrestest.Server {
	t.Helper()
	server := startPostgresWithoutTables(t, settings...)
	createPostgresTables(t, server)
	return server
}

func startPostgresWithoutTables(t *testing.T, settings ...string) *postgrestest.Server {
	t.Helper()
	const onlySuperuserIsTrusted = `local replication postgres trust
		host all,replication postgres 127.0.0.1/32 trust
		host all all 127.0.0.1/32 scram-sha-256
		`
	server := postgrestest.Start(t, settings...)
	write(t, server.Data(), "pg_hba.conf", onlySuperuserIsTrusted, 0o644)
	psql(t, server.URL(), "SELECT pg_reload_conf()")
	addPostgresUsers(t, server)
	return server
}

func postgresURL(addr string) string {
	return byName("postgres://" + loginOf("elector") + "@" + addr + "/postgres?sslmode=disable&target_session_attrs=read-write")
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
	mysql(t, server, "CREATE DATABASE jobs")
	for _, user := range []string{"elector", "operator"} {
		addMySQLUser(t, server, user, userPassword)
	}
	return server
}

// mysql runs a script as the administrator.
func mysql(t *testing.T, server *mysqltest.Server, script string) {
	t.Helper()
	db := sqltest.Open(t, "mysql", "root@tcp("+server.Addr()+")/?multiStatements=true")
	defer db.Close()
	sqltest.Execute(t, db, script)
}

func mysqlURL(addr string) string {
	return byName("mysql://" + loginOf("elector") + "@" + addr + "/jobs")
}

// startEtcd starts a cluster that requires a login.
func startEtcd(t *testing.T, members int) *servertest.Etcd {
	t.Helper()
	nightly(t) // only the nightly job installs etcdctl
	cluster := servertest.StartEtcd(t, members)
	enableEtcdLogins(t, cluster.Members[0])
	return cluster
}

func etcdURL(cluster *servertest.Etcd) string {
	return byName("etcd://" + loginOf("elector") + "@" + strings.Join(cluster.Endpoints(), ","))
}

// etcdctl runs a command on one member as the user root, and returns its output.
func etcdctl(t *testing.T, member *servertest.Member, args ...string) string {
	t.Helper()
	return string(must.Run(t, etcdctlCommand(t, member, args...)))
}

func etcdctlCommand(t *testing.T, member *servertest.Member, args ...string) *exec.Cmd {
	t.Helper()
	program := servertest.Program(t, "etcdctl", "apt-get install etcd-client")
	options := []string{"--endpoints", member.Addr(), "--user=root:" + adminPassword, "--dial-timeout=30s", "--command-timeout=30s"}
	return exec.Command(program, slices.Concat(options, args)...)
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
