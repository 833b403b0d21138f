package e2e

import (
	"fmt"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file creates, changes and removes the stores' users, as their pages in the manual say.

const storePages = "../../../docs/stores/"

func addRedisUsers(t *testing.T, servers ...*redistest.Server) {
	t.Helper()
	for _, role := range []string{"elector", "operator", "viewer"} {
		redisusers.Change(t, redisusers.Create(t, role, role, userPassword), servers...)
	}
}

func addPostgresUsers(t *testing.T, server *postgrestest.Server) {
	t.Helper()
	const users = "CREATE USER elector PASSWORD '%[1]s'; CREATE USER operator PASSWORD '%[1]s'; CREATE USER viewer PASSWORD '%[1]s'"
	psql(t, server.URL(), fmt.Sprintf(users, userPassword))
}

func createPostgresTables(t *testing.T, server *postgrestest.Server) {
	t.Helper()
	psql(t, server.URL(), call("schema", "--grant", "elector").stdout+docexample.Block(t, storePages+"postgres.md", "GRANT SELECT ON"))
}

// addMySQLUser also creates the tables, if they are missing.
func addMySQLUser(t *testing.T, server *mysqltest.Server, user, password string) {
	t.Helper()
	create := fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s' WITH MAX_USER_CONNECTIONS 40; USE jobs; ", user, password)
	mysql(t, server, create+call("schema", "--mysql", "--grant", user).stdout)
}

func enableEtcdLogins(t *testing.T, member *servertest.Member) {
	t.Helper()
	for _, command := range []string{
		"user add root:" + adminPassword,
		"user grant-role root root",
		"role add elector",
		"role grant-permission elector --prefix=true readwrite leaderelection/",
		"auth enable",
	} {
		etcdctl(t, member, append([]string{"--user="}, strings.Fields(command)...)...) // no login works yet
	}
	for _, user := range []string{"elector", "operator"} {
		addEtcdUser(t, member, user, userPassword)
	}
}

func addEtcdUser(t *testing.T, member *servertest.Member, user, password string) {
	t.Helper()
	etcdctl(t, member, "user", "add", user+":"+password)
	etcdctl(t, member, "user", "grant-role", user, "elector")
}

// A loginServer is a store whose users a procedure changes.
type loginServer struct {
	url         string // for the user elector
	addUser     func(user, password string)
	addPassword func(user, password string) // only on Redis
	setPassword func(user, password string)
	removeUser  func(user, successor string)
	restart     func() // or fail over, if the store has replicas
}

func (s loginServer) urlFor(login string) string {
	return strings.Replace(s.url, loginOf("elector"), login, 1)
}

var loginServers = map[string]func(t *testing.T) loginServer{
	"Redis": func(t *testing.T) loginServer { return redisLogins(t, deployOneRedis(t)) },
	"Sentinel": func(t *testing.T) loginServer {
		nightly(t)
		return redisLogins(t, deploySentinel(t))
	},
	"Cluster": func(t *testing.T) loginServer {
		nightly(t)
		return redisLogins(t, deployCluster(t), "+cluster")
	},
	"PostgreSQL": func(t *testing.T) loginServer { return postgresLogins(t, startPostgresWithoutTables(t), "public") },
	"MySQL":      mysqlLogins,
	"etcd":       etcdLogins,
}

// redisLogins applies every change to every data node. A new user also gets the manual's additional
// lines that start with the given rules.
func redisLogins(t *testing.T, deployment redisDeployment, additions ...string) loginServer {
	change := func(commands string) { redisusers.Change(t, commands, deployment.nodes...) }
	return loginServer{
		url:     deployment.url,
		restart: deployment.restart,
		addUser: func(user, password string) {
			change(redisusers.Create(t, "elector", user, password))
			for _, rule := range additions {
				change(redisusers.Addition(t, "elector", user, rule))
			}
		},
		addPassword: func(user, password string) { change("ACL SETUSER " + user + " >" + password) },
		setPassword: func(user, password string) { change("ACL SETUSER " + user + " resetpass >" + password) },
		removeUser:  func(user, _ string) { change("ACL DELUSER " + user) },
	}
}

// postgresLogins lets the user first own the tables, as it does after CreateTables. That user finds
// the schema through a search_path of its own, which other users lack.
func postgresLogins(t *testing.T, server *postgrestest.Server, schema string) loginServer {
	run := func(format string, args ...any) { psql(t, server.URL(), fmt.Sprintf(format, args...)) }
	return loginServer{
		url: postgresURL(server.Addr()),
		addUser: func(user, password string) {
			run("CREATE USER %s PASSWORD '%s'", user, password)
			if user == "first" {
				run("CREATE SCHEMA IF NOT EXISTS %[1]s; GRANT ALL ON SCHEMA %[1]s TO first; ALTER ROLE first SET search_path = %[1]s", schema)
				run("SET ROLE first; SET search_path = %s; %s", schema, call("schema").stdout)
			}
			run("%s", call("schema", "--schema", schema, "--grant", user).stdout)
		},
		setPassword: func(user, password string) { run("ALTER USER %s PASSWORD '%s'", user, password) },
		removeUser: func(user, successor string) {
			run("REASSIGN OWNED BY %[1]s TO %[2]s; DROP OWNED BY %[1]s; DROP USER %[1]s", user, successor)
		},
		restart: server.Restart,
	}
}

func mysqlLogins(t *testing.T) loginServer {
	server := startMySQL(t)
	return loginServer{
		url:     mysqlURL(server.Addr()),
		addUser: func(user, password string) { addMySQLUser(t, server, user, password) },
		setPassword: func(user, password string) {
			mysql(t, server, fmt.Sprintf("ALTER USER %s IDENTIFIED BY '%s'", user, password))
		},
		removeUser: func(user, _ string) { mysql(t, server, "DROP USER "+user) },
		restart:    server.Restart,
	}
}

func etcdLogins(t *testing.T) loginServer {
	cluster := startEtcd(t, 1)
	member := cluster.Members[0]
	return loginServer{
		url:     etcdURL(cluster),
		addUser: func(user, password string) { addEtcdUser(t, member, user, password) },
		setPassword: func(user, password string) {
			command := etcdctlCommand(t, member, "user", "passwd", user, "--interactive=false")
			command.Stdin = strings.NewReader(password + "\n")
			must.Run(t, command)
		},
		removeUser: func(user, _ string) { etcdctl(t, member, "user", "delete", user) },
		restart: func() {
			cluster.Kill()
			cluster.Start()
		},
	}
}
