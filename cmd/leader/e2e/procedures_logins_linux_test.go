package e2e

import (
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file runs the procedures of docs/operations/passwords.md, and those for certificates.

// A loginServer is a store that requires a login. Its users have only the documented permissions,
// except on Redis.
type loginServer struct {
	url         string // with LOGIN in place of the user and password
	addUser     func(user, password string)
	setPassword func(user, password string)
	removeUser  func(user, successor string)
}

func (s loginServer) urlFor(login string) string { return strings.Replace(s.url, "LOGIN", login, 1) }

var loginServers = map[string]func(t *testing.T) loginServer{
	"Redis": func(t *testing.T) loginServer {
		server := redistest.Start(t)
		return redisLogins(t, "redis://LOGIN@"+server.Addr(), server)
	},
	"Sentinel": func(t *testing.T) loginServer {
		nightly(t)
		sentinels := redistest.StartSentinels(t, 1)
		sentinels.SetDownAfter(time.Minute)
		return redisLogins(t, sentinelURL("redis+sentinel", "LOGIN@", sentinels), sentinels.Servers...)
	},
	"Cluster": func(t *testing.T) loginServer {
		nightly(t)
		cluster := redistest.StartCluster(t, 1, 0)
		return redisLogins(t, clusterURL("redis+cluster", "LOGIN@", cluster), cluster.Nodes()...)
	},
	"PostgreSQL": postgresLogins, "MySQL": mysqlLogins, "etcd": etcdLogins,
}

// redisLogins adds a second password if addUser is called for an existing user.
func redisLogins(t *testing.T, url string, servers ...*redistest.Server) loginServer {
	acl := func(args ...string) {
		for _, server := range servers {
			redisCLI(t, server, append([]string{"ACL"}, args...)...)
		}
	}
	return loginServer{
		url:         url,
		addUser:     func(user, password string) { acl("SETUSER", user, "on", ">"+password, "~*", "&*", "+@all") },
		setPassword: func(user, password string) { acl("SETUSER", user, "resetpass", ">"+password) },
		removeUser:  func(user, _ string) { acl("DELUSER", user) },
	}
}

// postgresLogins lets the first user own the tables, as it does after CreateTables.
func postgresLogins(t *testing.T) loginServer {
	server := postgrestest.Start(t)
	write(t, server.Data(), "pg_hba.conf", "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 password\n", 0o644)
	server.Restart()
	run := func(format string, args ...any) { psql(t, server.URL(), fmt.Sprintf(format, args...)) }
	return loginServer{
		url: "postgres://LOGIN@" + server.Addr() + "/postgres?sslmode=disable",
		addUser: func(user, password string) {
			run("CREATE USER %s PASSWORD '%s'", user, password)
			if user == "first" {
				run("GRANT CREATE ON SCHEMA public TO first; SET ROLE first; %s", call("schema").stdout)
			}
			run("%s", call("schema", "--grant", user).stdout)
		},
		setPassword: func(user, password string) { run("ALTER USER %s PASSWORD '%s'", user, password) },
		removeUser: func(user, successor string) {
			run("REASSIGN OWNED BY %[1]s TO %[2]s; DROP OWNED BY %[1]s; DROP USER %[1]s", user, successor)
		},
	}
}

func mysqlLogins(t *testing.T) loginServer {
	server := startMySQL(t)
	return loginServer{
		url: mysqlURL("LOGIN", server.Addr()),
		addUser: func(user, password string) {
			mysql(t, server, fmt.Sprintf("USE jobs; CREATE USER %s IDENTIFIED BY '%s'; %s", user, password, call("schema", "--mysql", "--grant", user).stdout))
		},
		setPassword: func(user, password string) {
			mysql(t, server, fmt.Sprintf("ALTER USER %s IDENTIFIED BY '%s'", user, password))
		},
		removeUser: func(user, _ string) { mysql(t, server, "DROP USER "+user) },
	}
}

func etcdLogins(t *testing.T) loginServer {
	nightly(t) // only the nightly job installs etcdctl
	member := servertest.StartEtcd(t, 1).Members[0]
	for _, command := range []string{
		"user add root:secret", "user grant-role root root", "role add elector",
		"role grant-permission elector --prefix=true readwrite leaderelection/", "auth enable",
	} {
		etcdctl(t, member, strings.Fields(command)...)
	}
	return loginServer{
		url: "etcd://LOGIN@" + member.Addr(),
		addUser: func(user, password string) {
			etcdctl(t, member, "--user=root:secret", "user", "add", user+":"+password)
			etcdctl(t, member, "--user=root:secret", "user", "grant-role", user, "elector")
		},
		setPassword: func(user, password string) {
			command := etcdctlCommand(t, member, "--user=root:secret", "user", "passwd", user, "--interactive=false")
			command.Stdin = strings.NewReader(password + "\n")
			must.Run(t, command)
		},
		removeUser: func(user, _ string) { etcdctl(t, member, "--user=root:secret", "user", "delete", user) },
	}
}

// onLoginServers runs a procedure on the named servers, each of which has the user first with the
// password old.
func onLoginServers(t *testing.T, names string, steps func(f *fleet, server loginServer)) {
	t.Parallel()
	for name := range strings.FieldsSeq(names) {
		t.Run(name, func(t *testing.T) {
			procedure(t, func(f *fleet) {
				server := loginServers[name](t)
				server.addUser("first", "old")
				steps(f, server)
			})
		})
	}
}

// usePasswordFile configures the password old for the user first, and returns the file.
func (f *fleet) usePasswordFile(server loginServer) string {
	file := write(f.T, f.dir, "password", "old\n", 0o600)
	f.use(server.urlFor("first"), "LEADER_PASSWORD_FILE="+file)
	return file
}

func TestProcedureRotateUser(t *testing.T) {
	onLoginServers(t, "Redis Sentinel Cluster PostgreSQL MySQL etcd", func(f *fleet, server loginServer) {
		config := write(f.T, f.dir, "config.yaml", "store: "+server.urlFor("first:old"), 0o600)
		f.env = []string{"LEADER_CONFIG=" + config}
		leader := f.launch()

		server.addUser("second", "new")
		replaceFile(f.T, config, "store: "+server.urlFor("second:new"))
		server.removeUser("first", "second")

		f.expectSameTerm(leader)
	})
}

func TestProcedureRotateRedisPassword(t *testing.T) {
	onLoginServers(t, "Redis Sentinel Cluster", func(f *fleet, server loginServer) {
		file := f.usePasswordFile(server)
		leader := f.launch()

		server.addUser("first", "new")
		replaceFile(f.T, file, "new\n")
		server.setPassword("first", "new")

		f.expectSameTerm(leader)
	})
}

// The runbook's remedy for a rejected login. The file is updated more than one lease too late.
func TestProcedureUpdateOutdatedPassword(t *testing.T) {
	nightly(t)
	onLoginServers(t, "Redis PostgreSQL MySQL etcd", func(f *fleet, server loginServer) {
		file := f.usePasswordFile(server)
		f.launch()
		server.setPassword("first", "new")
		f.expectIn(f.leader(exit.Failed, "status"), "password")
		f.leader(exit.Failed, "run", "--", "true")
		time.Sleep(2 * defaultTTL)

		replaceFile(f.T, file, "new\n")

		f.expectStableLeader()
		f.leader(0, "status")
	})
}

// The runbook's remedy for a rejected login, if the password is in an environment variable.
func TestProcedureRestartWithNewPassword(t *testing.T) {
	nightly(t)
	onLoginServers(t, "Redis PostgreSQL MySQL etcd", func(f *fleet, server loginServer) {
		f.use(server.urlFor("first:old"))
		f.start("b")
		f.awaitLeader()
		f.start("a").awaitFollowing()
		server.setPassword("first", "new")

		f.use(server.urlFor("first:new"))
		f.roll() // restarts the leader last

		f.expectStableLeader()
	})
}

// A file lease makes open block, as a slow network volume does.
func TestProcedureKeepPasswordOnASlowVolume(t *testing.T) {
	onLoginServers(t, "Redis", func(f *fleet, server loginServer) {
		file, err := os.Open(f.usePasswordFile(server))
		must.Succeed(f.T, err)
		defer file.Close()
		leader := f.launch()
		await(f.T, "a lease on the file", func() bool { // refused while another process has it open
			_, _, errno := syscall.Syscall(syscall.SYS_FCNTL, file.Fd(), syscall.F_SETLEASE, syscall.F_WRLCK)
			return errno == 0
		})
		time.Sleep(defaultTTL / 2) // until the connections are replaced
		f.expectSameTerm(leader)
	})
}

// launchWithTLS starts Redis with a client CA that never changes, and returns the file of the CAs
// that the instances trust.
func (f *fleet) launchWithTLS() (server *redistest.Server, caFile string, leader shift) {
	server = redistest.Start(f.T, redistest.WithTLS())
	certs := server.Certificates()
	caFile = write(f.T, f.dir, "ca.pem", contentOf(certs.CAFile), 0o600)
	f.use(server.URL(), "LEADER_TLS_CA="+caFile, "LEADER_TLS_CERT="+certs.Client.CertFile, "LEADER_TLS_KEY="+certs.Client.KeyFile)
	return server, caFile, f.launch()
}

// certificateInstaller returns a function that replaces the server's certificate. It keeps one
// connection, which does not have to trust the later certificates.
func certificateInstaller(t *testing.T, server *redistest.Server) func(redistest.KeyPair) {
	client := server.Client(t)
	return func(pair redistest.KeyPair) {
		must.Succeed(t, client.Do(t.Context(), "CONFIG", "SET", "tls-cert-file", pair.CertFile, "tls-key-file", pair.KeyFile).Err())
	}
}

func TestProcedureReplaceCA(t *testing.T) {
	procedure(t, func(f *fleet) {
		server, caFile, leader := f.launchWithTLS()
		next := redistest.NewCertificates(t)

		replaceFile(t, caFile, contentOf(caFile)+contentOf(next.CAFile))
		certificateInstaller(t, server)(next.Server)

		time.Sleep(defaultTTL / 2) // until the connections are replaced
		f.expectSameTerm(leader)
	})
}

func TestProcedureReplaceExpiredCertificate(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		server, _, leader := f.launchWithTLS()
		install := certificateInstaller(t, server)
		install(server.Certificates().Issue("expired", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }))
		f.awaitEnd(leader)
		f.expectIn(f.leader(exit.Failed, "status"), "expired")

		install(server.Certificates().Issue("renewed", nil))

		f.expectStableLeader()
	})
}
