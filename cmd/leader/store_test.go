//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/mysqltest"
	"example.com/leaderelection/internal/proof/postgrestest"
	"example.com/leaderelection/internal/proof/servertest"
	"example.com/leaderelection/internal/proof/sqltest"
)

// What leader does with Redis, it does with the others.
func TestOtherStores(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(t *testing.T) (url string){
		"PostgreSQL": func(t *testing.T) string {
			return postgresWithTables(t, "--schema", "Our leaders") + "&schema=Our+leaders"
		},
		"MySQL": mysqlWithTables,
		"etcd":  func(t *testing.T) string { return "etcd://" + servertest.StartEtcd(t, 1).Members[0].Addr() },
		"Kubernetes": func(t *testing.T) string {
			text := fmt.Sprintf(kubeconfig, servertest.StartKubernetes(t).Addr(), servertest.Admin)
			return "kubernetes://default?kubeconfig=" + write(t, t.TempDir(), "kubeconfig", text, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := []string{"LEADER_STORE=" + open(t), "LEADER_KEY=nightly"}
			first := start(t, env, append([]string{"run", "--ttl", "12s", "--heartbeat", "5s", "--retry", "10s", "--id", "first"}, reader...)...)
			first.awaitLog("leading")
			second := start(t, env, append([]string{"run", "--ttl", "12s", "--heartbeat", "5s", "--id", "second"}, reader...)...)
			second.awaitFollowing()
			start(t, env, "step-down").expectStatus(0)
			second.awaitLog("leading")

			show := func(args ...string) string {
				i := start(t, env, append(args, "-o", "json")...)
				i.status()
				return i.stdout.String()
			}
			if got := decode[status](t, show("status"), json.Unmarshal); got.Leader == nil || got.Leader.ID != "second" {
				t.Errorf("status: %+v", got)
			}
			if got := decode[list](t, show("list"), json.Unmarshal); len(got.Elections) != 1 || got.Elections[0].Election != "nightly" {
				t.Errorf("list: %+v", got)
			}
			if got := decode[history](t, show("history"), json.Unmarshal); len(got.Terms) != 2 || got.Terms[1].Reason != "stepped down" {
				t.Errorf("history: %+v", got)
			}
		})
	}
}

const kubeconfig = `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://%s", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: %s}}]
`

// postgresWithTables takes them from leader, which says how if they are missing.
func postgresWithTables(t *testing.T, args ...string) string {
	server := postgrestest.Start(t)
	expectIn(t, callOn(server.URL(), "status").stderr, "leader schema") // without the tables
	createTables(t, server.URL(), call(append([]string{"schema", "--grant", "postgres"}, args...)...).stdout)
	return server.URL()
}

// mysqlWithTables takes them from leader, too.
func mysqlWithTables(t *testing.T) string {
	return mysqlWithSchema(t, call("schema", "--mysql", "--grant", "worker@127.0.0.1").stdout)
}

func mysqlWithSchema(t *testing.T, schema string) string {
	host := mysqltest.Start(t).Addr()
	address := "root@tcp(" + host + ")/"
	for _, step := range []struct{ database, statements string }{
		{"", "CREATE DATABASE jobs; CREATE USER worker@127.0.0.1 IDENTIFIED BY 'a/secret@#'"}, {"jobs", schema},
	} {
		sqltest.Execute(t, sqltest.Open(t, "mysql", address+step.database+"?multiStatements=true"), step.statements)
	}
	return "mysql://worker:a%2Fsecret%40%23@" + host + "/jobs?ssl-mode=PREFERRED"
}

func createTables(t *testing.T, url, schema string) {
	t.Helper()
	psql := exec.Command("psql", "--set", "ON_ERROR_STOP=1", url)
	psql.Stdin = strings.NewReader(schema)
	must.Run(t, psql)
}

// A host that accepts connections and says nothing must not take the time for the next one. A server has few connections
// for all its clients: leader holds two. Where to listen is said apart, since pgbouncer passes no wake-ups on.
func TestF04SilentHostOfPostgreSQL(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = silent.Close() })
	url := postgresWithTables(t)
	take := func(url string) *instance {
		return run(t, url, append([]string{"--key", "nightly", "--ttl", "3s"}, reader...)...)
	}
	take(strings.Replace(url, "@", "@"+silent.Addr().String()+",", 1)).awaitLog("leading")
	take(url)
	count := func(of string) string {
		text := must.Run(t, exec.Command("psql", "-Atc", "SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND backend_type = 'client backend' AND "+of, url))
		return strings.TrimSpace(string(text))
	}
	await(t, "two to listen, and two for all else", func() bool {
		return count("application_name LIKE 'leaderelection-%'") == "2" && count("true") == "4"
	})
	take(url + "&listen=127.0.0.1:1").awaitLog("no wake-ups")
}
