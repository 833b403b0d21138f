package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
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
	grant := docexample.Block(t, storePages+"etcd.md", "etcdctl role grant-permission ROLE")
	for _, command := range []string{
		"user add root:" + adminPassword,
		"user grant-role root root",
		"role add elector",
		strings.NewReplacer("etcdctl", "", "ROLE", "elector").Replace(grant),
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

// A loginServer is a store that an application uses, and whose users a procedure changes.
type loginServer struct {
	url         string // for the user elector
	application application
	addUser     func(user, password string)
	setPassword func(user, password string)
	restart     func() // or fail over, if the store has replicas

	kind       string                                                  // its row in the table of docs/operations/passwords.md
	administer func(command string)                                    // runs a command as the administrator
	connect    func(user, password string) func(context.Context) error // returns a ping that reuses its session
}

// rotationSteps returns the section of the manual on rotating a login.
func rotationSteps(t *testing.T) string {
	t.Helper()
	return docexample.Section(t, storePages+"../operations/passwords.md", "## Rotate a password without an outage")
}

// retire runs the commands in a row of the manual's table, which disable a login and end its
// sessions. The replacements are pairs of old and new text.
func (s loginServer) retire(t *testing.T, kind string, replacements ...string) {
	t.Helper()
	_, row, _ := strings.Cut(rotationSteps(t), "\n| "+kind+" |")
	cells := strings.SplitN(row, "|", 3)
	if len(cells) < 3 {
		t.Fatalf("the manual has no commands that disable a login of the kind %q", kind)
	}
	for _, cell := range cells[:2] {
		if strings.TrimSpace(cell) != "" {
			s.administer(strings.NewReplacer(replacements...).Replace(docexample.Span(t, cell, "")))
		}
	}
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
		url:         deployment.url,
		application: deployment.application,
		addUser: func(user, password string) {
			change(redisusers.Create(t, "elector", user, password))
			for _, rule := range additions {
				change(redisusers.Addition(t, "elector", user, rule))
			}
		},
		setPassword: func(user, password string) { change("ACL SETUSER " + user + " resetpass >" + password) },
		restart:     deployment.restart,
		kind:        "Redis user",
		administer:  change,
		connect: func(user, password string) func(context.Context) error {
			options := deployment.nodes[0].Options()
			options.Username = user
			options.Password = password
			client := redis.NewClient(options)
			t.Cleanup(func() { _ = client.Close() })
			return func(ctx context.Context) error { return client.Ping(ctx).Err() }
		},
	}
}

// postgresLogins lets the user first own the tables, as it does after CreateTables, and makes the
// application depend on a row policy for that user. The user finds the schema through a search_path
// of its own, which other users lack.
func postgresLogins(t *testing.T, server *postgrestest.Server, schema string) loginServer {
	run := func(format string, args ...any) { psql(t, server.URL(), fmt.Sprintf(format, args...)) }
	return loginServer{
		url:         postgresURL(server.Addr()),
		application: startPostgresApplication(t, server, server.Addr()),
		addUser: func(user, password string) {
			if user != "first" {
				samePermissions := strings.Replace(docexample.Span(t, rotationSteps(t), "^IN ROLE"), "old", "first", 1)
				run("CREATE USER %s PASSWORD '%s' %s", user, password, samePermissions)
				return
			}
			run("CREATE USER first PASSWORD '%s'", password)
			run("CREATE SCHEMA IF NOT EXISTS %[1]s; GRANT ALL ON SCHEMA %[1]s TO first; ALTER ROLE first SET search_path = %[1]s", schema)
			run("SET ROLE first; SET search_path = %s; %s", schema, call("schema").stdout)
			run("GRANT first TO app; ALTER TABLE orders ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON orders TO first USING (true)")
		},
		setPassword: func(user, password string) { run("ALTER USER %s PASSWORD '%s'", user, password) },
		restart:     server.Restart,
		kind:        "PostgreSQL",
		administer:  func(command string) { psql(t, server.URL(), command) },
		connect: func(user, password string) func(context.Context) error {
			db := sqltest.Open(t, "pgx", server.URL()+"&user="+user+"&password="+password)
			return func(ctx context.Context) error {
				_, err := db.ExecContext(ctx, "SELECT 1")
				return err
			}
		},
	}
}

// mysqlLogins makes the application depend on a trigger that the user first has defined.
func mysqlLogins(t *testing.T) loginServer {
	server := startMySQL(t)
	run := func(script string) { mysql(t, server, script) }
	return loginServer{
		url:         mysqlURL(server.Addr()),
		application: startMySQLApplication(t, server, server.Addr()),
		addUser: func(user, password string) {
			addMySQLUser(t, server, user, password)
			if user == "first" {
				run("USE jobs; GRANT ALL ON visits TO first; CREATE DEFINER = first TRIGGER home BEFORE INSERT ON visits FOR EACH ROW SET NEW.page = 0")
			}
		},
		setPassword: func(user, password string) { run(fmt.Sprintf("ALTER USER %s IDENTIFIED BY '%s'", user, password)) },
		restart:     server.Restart,
		kind:        "MySQL",
		administer:  run,
		connect: func(user, password string) func(context.Context) error {
			return sqltest.Open(t, "mysql", user+":"+password+"@tcp("+server.Addr()+")/jobs").PingContext
		},
	}
}

func etcdLogins(t *testing.T) loginServer {
	cluster := startEtcd(t, 1)
	member := cluster.Members[0]
	return loginServer{
		url:         etcdURL(cluster),
		application: startEtcdApplication(t, member),
		addUser:     func(user, password string) { addEtcdUser(t, member, user, password) },
		setPassword: func(user, password string) {
			command := etcdctlCommand(t, member, "user", "passwd", user, "--interactive=false")
			command.Stdin = strings.NewReader(password + "\n")
			must.Run(t, command)
		},
		restart: func() {
			cluster.Kill()
			cluster.Start()
		},
		kind:       "etcd",
		administer: func(command string) { etcdctl(t, member, strings.Fields(command)[1:]...) },
		connect: func(user, password string) func(context.Context) error {
			client, err := clientv3.New(clientv3.Config{
				Endpoints:   cluster.Endpoints(),
				Username:    user,
				Password:    password,
				DialTimeout: testTimeout,
			})
			must.Succeed(t, err)
			t.Cleanup(func() { _ = client.Close() })
			return func(ctx context.Context) error {
				_, err := client.Get(ctx, "leaderelection/")
				return err
			}
		},
	}
}
