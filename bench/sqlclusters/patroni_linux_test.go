package sqlclusters

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
)

const postgresPage = "../../docs/stores/postgres.md"

// patroniConfig keeps Patroni's default timings. A watchdog would reset the test's own machine.
const patroniConfig = `scope: test
name: %[1]s
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
etcd3: {host: "hub:2379"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {synchronous_mode: %[3]t}
  initdb: [no-sync, {encoding: UTF8}]
postgresql:
  listen: %[2]s:5432
  connect_address: %[2]s:5432
  data_dir: %[4]s
  pgpass: %[4]s.pgpass
  bin_dir: %[5]s
  basebackup: {checkpoint: fast}
  pg_hba: [host all elector samenet scram-sha-256, "host all,replication all samenet trust"]
  parameters: {unix_socket_directories: "", shared_buffers: 16MB, dynamic_shared_memory_type: mmap, fsync: "off"}
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
`

// psql returns a command that runs a script on the primary among hosts.
func psql(hosts, database, script string) []string {
	url := "postgres://postgres@" + hosts + "/" + database + "?target_session_attrs=read-write&connect_timeout=2"
	return []string{"psql", "--no-align", "--tuples-only", url, "--command", script}
}

// startPatroni starts three nodes. host1 is the primary, and host2 can succeed it.
func startPatroni(f *fleet, synchronous bool) {
	etcd := servertest.Program(f.t, "etcd", "make servers")
	clients := "http://" + f.hub.ip + ":2379"
	f.hub.start("etcd", etcd, "--listen-client-urls", clients, "--advertise-client-urls", clients)
	bin := filepath.Dir(postgrestest.Program(f.t, "pg_controldata"))
	startNode := func(node *machine, role string) {
		config := fmt.Sprintf(patroniConfig, node.name, node.ip, synchronous, filepath.Join(f.dir, node.name), bin)
		file := f.write(node.name+".yml", config)
		node.start("patroni", "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "patroni", file)
		node.awaitOutput("running", "curl", "--silent", "--fail", "http://"+node.ip+":8008/"+role)
	}

	startNode(f.nodes[0], "primary")
	f.hub.run(psql("host1", "postgres", "CREATE DATABASE mydb")...)
	f.hub.run(psql("host1", "mydb", "CREATE USER elector PASSWORD 'PASSWORD'; CREATE TABLE probes ()")...)
	f.hub.run(psql("host1", "mydb", f.hub.run(f.leader, "schema", "--grant", "elector"))...)
	if synchronous {
		startNode(f.nodes[1], "synchronous")
	} else {
		startNode(f.nodes[1], "replica")
	}
	startNode(f.nodes[2], "replica")
}

func awaitPromotion(f *fleet) {
	f.hub.awaitOutput("INSERT", psql("host2,host3", "mydb", "INSERT INTO probes DEFAULT VALUES")...)
}

func TestPatroni(t *testing.T) {
	require(t, "curl", "etcd", "patroni", "psql")
	t.Parallel()
	built := build(t, postgresPage)
	listed := strings.TrimSpace(docexample.Block(t, atCommit(t, postgresPage), "postgres://"))
	oneName := strings.Replace(listed, "host1:5432,host2:5432,host3:5432", "database", 1)

	for name, test := range map[string]struct {
		fault         func(*fleet)
		wantsTakeover bool
	}{
		"switchover": {fault: func(f *fleet) {
			f.hub.run("patronictl", "--config-file=host1.yml", "switchover", "--candidate=host2", "--force")
		}},
		"the first host vanishes": {fault: func(f *fleet) { f.nodes[0].vanish() }},
		"the primary and the leader are cut off": {
			fault:         func(f *fleet) { f.cutOff(f.nodes[0], f.app1) },
			wantsTakeover: true,
		},
	} {
		for _, synchronous := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/synchronous=", synchronous), func(t *testing.T) {
				t.Parallel()
				f := newFleet(t, built)
				startPatroni(f, synchronous)
				f.add("listed", listed, "DATABASE_URL="+listed)
				f.add("one-name", oneName, "DATABASE_URL="+oneName)
				f.launchLeaders()
				f.launchFollowers()

				f.survive(func() {
					test.fault(f)
					awaitPromotion(f)
				})
				if test.wantsTakeover {
					f.expectTakeover()
				}
			})
		}
	}
}
