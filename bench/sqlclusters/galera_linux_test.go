package sqlclusters

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/servertest"
)

const mysqlPage = "../../docs/stores/mysql.md"

const galeraConfig = `[mysqld]
user=mysql
datadir=%[2]s
tmpdir=%[2]s.tmp
socket=%[2]s.sock
pid-file=%[2]s.pid
skip-name-resolve
innodb_buffer_pool_size=32M
innodb_log_file_size=8M
innodb_autoinc_lock_mode=2
binlog_format=ROW
wsrep_on=ON
wsrep_provider=/usr/lib/galera/libgalera_smm.so
wsrep_provider_options="gcache.size=16M"
wsrep_cluster_address=gcomm://host1,host2,host3
wsrep_node_address=%[1]s
`

const haproxyConfig = `global
  stats socket ipv4@127.0.0.1:9999 level admin
listen galera
  bind :3306
  timeout connect 4s
  timeout client 30m
  timeout server 30m
  option mysql-check user haproxy
  default-server check %s
  server host1 host1:3306
  server host2 host2:3306 backup
  server host3 host3:3306 backup
`

// keepsBackupSessions is the usual setting of HAProxy, with which old connections stay on the backup
// after a failback.
const keepsBackupSessions = "on-marked-down shutdown-sessions"

// asRoot returns a command that runs a script on a node.
func asRoot(node *machine, script string) []string {
	return []string{"mariadb", "--no-defaults", "--socket=" + node.name + ".sock", "--execute=" + script}
}

func startGaleraNode(node *machine, options ...string) {
	node.start("mariadb", append([]string{"mariadbd", defaultsFile(node)}, options...)...)
	node.awaitOutput("Synced", asRoot(node, "SHOW STATUS LIKE 'wsrep_local_state_comment'")...)
}

func defaultsFile(node *machine) string {
	return "--defaults-file=" + filepath.Join(node.dir, node.name+".cnf")
}

// startGalera starts three nodes behind HAProxy, with host1 as the writer.
func startGalera(f *fleet, proxyOptions string) {
	for _, node := range f.nodes {
		data := filepath.Join(f.dir, node.name)
		f.write(node.name+".cnf", fmt.Sprintf(galeraConfig, node.ip, data))
		node.run("install", "--directory", "--owner=mysql", data, data+".tmp")
	}
	first := f.nodes[0]
	first.run("mariadb-install-db", defaultsFile(first), "--skip-test-db")
	startGaleraNode(first, "--wsrep-new-cluster")
	first.run(asRoot(first, `CREATE DATABASE mydb; CREATE TABLE mydb.probes (id serial PRIMARY KEY);
		CREATE USER haproxy; CREATE USER other; GRANT ALL ON mydb.* TO other`)...)
	user := strings.Replace(docexample.Block(f.t, mysqlPage, "CREATE USER"), "40", "96", 1) // eight per instance
	first.run(asRoot(first, user+"USE mydb;\n"+first.run(f.leader, "schema", "--mysql", "--grant", "elector"))...)
	startGaleraNode(f.nodes[1])
	startGaleraNode(f.nodes[2])
	f.hub.start("haproxy", "haproxy", "-db", "-n", "300", "-f", f.write("haproxy.cfg", fmt.Sprintf(haproxyConfig, proxyOptions)))
	awaitWriter(first)
}

// awaitWriter waits until a new connection through the proxy can commit on node.
func awaitWriter(node *machine) {
	node.hub.awaitOutput(node.name, "mariadb", "--no-defaults", "--host=hub", "--user=other", "--connect-timeout=1",
		"--execute=INSERT INTO mydb.probes VALUES (); SELECT @@hostname")
}

// addGaleraElections adds six elections, because a pool can reach the writer by chance.
func addGaleraElections(f *fleet) {
	placeholders := strings.NewReplacer("host1", "hub", "localhost", "hub", "user:password", "elector:PASSWORD")
	quoted := func(command string) string { return placeholders.Replace(strings.Split(command, "'")[1]) }
	url := quoted(docexample.Block(f.t, mysqlPage, "export LEADER_STORE="))
	dsn := quoted(docexample.Span(f.t, docexample.Section(f.t, mysqlPage, "### In Go"), "^DATABASE_DSN="))
	for _, name := range []string{"a", "b", "c"} {
		f.add(name, url, "DATABASE_DSN="+dsn)
	}
}

// restartWriter restarts host1. The followers join while it is down, so that app1 still leads.
func restartWriter(f *fleet) {
	writer := f.nodes[0]
	f.t.Log("the writer stops")
	f.survive(func() {
		writer.run(asRoot(writer, "SHUTDOWN")...)
		awaitWriter(f.nodes[1])
	})
	f.launchFollowers()
	await.That(f.t, "the writer to exit", writer.processes[0].HasEnded)
	startGaleraNode(writer)
	f.t.Log("the writer returns")
	f.survive(func() { awaitWriter(writer) })
}

func loseWriter(f *fleet) {
	f.launchFollowers()
	job := []string{
		f.leader, "once", "--store", f.elections[0].url, "--key", "job", "--schedule", "@yearly",
		"--", "sh", "-c", "hostname >>runs",
	}
	f.app1.run(job...)
	f.survive(func() {
		f.nodes[0].vanish()
		awaitWriter(f.nodes[1])
	})
	f.app2.run(job...)
	if got := f.hub.run("cat", "runs"); got != "app1\n" {
		f.t.Errorf("got runs of the job on %q, want only one on app1", got)
	}
}

// isolateWriter cuts host1 off from the other nodes, but not from the proxy, whose check still passes.
// An administrator then sends new sessions to host2, and the old ones stay open.
func isolateWriter(f *fleet) {
	f.launchFollowers()
	writer := f.nodes[0]
	f.survive(func() {
		writer.run(asRoot(writer, "SET GLOBAL wsrep_provider_options = 'gmcast.isolate=1'")...)
		writer.awaitOutput("non-Primary", asRoot(writer, "SHOW STATUS LIKE 'wsrep_cluster_status'")...)
		time.Sleep(defaultTTL) // until then, a timeout can close a connection
		f.hub.run("bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/9999; echo set server galera/host1 state drain >&3; cat <&3")
		awaitWriter(f.nodes[1])
	})
}

func crashAfterFailback(f *fleet) {
	restartWriter(f)
	f.t.Log("the leaders crash, and are restarted")
	f.survive(func() {
		f.app1.crash()
		f.launch(f.app1)
	})
}

// The followers cannot log in again, so they must keep their connections to the backup, even when
// an unrelated election uses the writer.
func changePasswordAfterFailback(f *fleet) {
	restartWriter(f)
	meter := servertest.StartStallMeter()
	defer meter.Stop()
	f.hub.run(asRoot(f.nodes[0], "ALTER USER elector IDENTIFIED BY 'changed'")...)
	f.hub.run(f.leader, "lock", "--store", "mysql://other@hub/mydb", "--key", "unrelated", "--", "true")
	f.app1.crash()
	expired := time.Now().Add(defaultTTL)
	time.Sleep(3 * defaultTTL) // the lease, a quarantine and a margin
	if f.checkWorkAfter(expired) != nil && meter.Stalled() {
		f.t.Skip("NOT TESTED: the machine stalled, and a timeout also closes a connection")
	}
	f.awaitWorkAfter(expired)
	f.expectTakeover()
}

func TestGalera(t *testing.T) {
	require(t, "haproxy", "mariadbd", "wsrep_sst_rsync")
	t.Parallel()
	built := build(t, mysqlPage)
	documented := docexample.Span(t, docexample.Section(t, mysqlPage, "## Failovers"), "on-marked-up")

	for name, test := range map[string]struct {
		proxyOptions string
		run          func(*fleet)
	}{
		"the writer vanishes":                  {proxyOptions: documented, run: loseWriter},
		"the writer leaves the cluster":        {proxyOptions: documented, run: isolateWriter},
		"failback and crash":                   {proxyOptions: documented, run: crashAfterFailback},
		"failback and crash with old sessions": {proxyOptions: keepsBackupSessions, run: crashAfterFailback},
		"failback and a new password":          {proxyOptions: keepsBackupSessions, run: changePasswordAfterFailback},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, built)
			startGalera(f, test.proxyOptions)
			addGaleraElections(f)
			f.launchLeaders()
			test.run(f)
		})
	}
}
