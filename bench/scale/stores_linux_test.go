package scale

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver "mysql"
	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/postgresstore"
)

// store is a running, empty store.
type store struct {
	url  string
	pids []int // of its servers
}

var stores = []struct {
	name  string
	start func(*testing.B) store
}{
	{name: "directory", start: func(b *testing.B) store { return store{url: "file://" + servertest.Dir(b)} }},
	{name: "Redis", start: startRedis},
	{name: "PostgreSQL", start: startPostgres},
	{name: "MariaDB", start: startMySQL},
	{name: "etcd", start: startEtcd},
	{name: "Kubernetes", start: startKubernetes},
}

func startRedis(b *testing.B) store {
	server := redistest.Start(b)
	return store{url: server.URL(), pids: []int{server.Process.Pid}}
}

func startPostgres(b *testing.B) store {
	server := postgrestest.Start(b)
	sqltest.Execute(b, sqltest.Open(b, "pgx", server.URL()), postgresstore.Schema)
	return store{url: server.URL(), pids: []int{server.Process.Pid}}
}

func startMySQL(b *testing.B) store {
	server := mysqltest.Start(b)
	must.Succeed(b, mysqlstore.CreateTables(b.Context(), sqltest.Open(b, "mysql", "root@tcp("+server.Addr()+")/mysql")))
	return store{url: "mysql://root@" + server.Addr() + "/mysql", pids: []int{server.Process.Pid}}
}

func startEtcd(b *testing.B) store {
	server := servertest.StartEtcd(b, 1).Members[0]
	return store{url: "etcd://" + server.Addr(), pids: []int{server.Process.Pid}}
}

const kubeconfig = `
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://%s", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: %s}}]
`

func startKubernetes(b *testing.B) store {
	server := servertest.StartKubernetes(b)
	file := filepath.Join(b.TempDir(), "kubeconfig")
	must.Succeed(b, os.WriteFile(file, fmt.Appendf(nil, kubeconfig, server.Addr(), servertest.Admin), 0o600))
	return store{
		url:  "kubernetes://default?kubeconfig=" + file,
		pids: []int{server.Process.Pid, server.Etcd.Members[0].Process.Pid},
	}
}

// cpuTime returns the CPU time that the store's servers have used so far.
func (s store) cpuTime() (total time.Duration) {
	for _, pid := range s.pids {
		total += cpuTimeOf(strconv.Itoa(pid))
	}
	return total
}

// cpuTimeOf includes the process's children, also those that have exited, because PostgreSQL starts one
// for each connection.
func cpuTimeOf(pid string) (total time.Duration) {
	read := func(file string) []string {
		text, _ := os.ReadFile(file) // empty if the thread has exited
		return strings.Fields(string(text))
	}
	number := func(fields []string, i int) time.Duration {
		if i >= len(fields) {
			return 0
		}
		n, _ := strconv.ParseInt(fields[i], 10, 64)
		return time.Duration(n)
	}
	const (
		tick                         = 10 * time.Millisecond
		childrenUser, childrenSystem = 15, 16
	)
	stat := read("/proc/" + pid + "/stat")
	total = (number(stat, childrenUser) + number(stat, childrenSystem)) * tick
	threads, _ := filepath.Glob("/proc/" + pid + "/task/*")
	for _, thread := range threads {
		total += number(read(thread+"/schedstat"), 0)
		for _, child := range read(thread + "/children") {
			total += cpuTimeOf(child)
		}
	}
	return total
}
