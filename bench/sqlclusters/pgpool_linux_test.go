package sqlclusters

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
)

// pgpoolConfig balances reads, as Pgpool-II does by default. The primary has no weight, so that each
// statement that can go to a standby does. Version 4.4 renamed socket_dir to unix_socket_directories.
const pgpoolConfig = `backend_clustering_mode = 'streaming_replication'
load_balance_mode = on
listen_addresses = '*'
port = 5432
socket_dir = '%[1]s'
unix_socket_directories = '%[1]s'
pcp_socket_dir = '%[1]s'
logdir = '%[1]s'
pid_file_name = '%[1]s/pgpool.pid'
sr_check_user = 'postgres'
backend_hostname0 = 'host1'
backend_port0 = 5432
backend_weight0 = 0
backend_hostname1 = 'host2'
backend_port1 = 5432
backend_weight1 = 1
backend_hostname2 = 'host3'
backend_port2 = 5432
backend_weight2 = 1
`

// startPgpool starts Pgpool-II on the hub, and returns the manual's URL for it.
func startPgpool(f *fleet) (url string) {
	f.write("pool_passwd", "elector:TEXTPASSWORD\n")
	config := f.write("pgpool.conf", fmt.Sprintf(pgpoolConfig, f.dir))
	f.hub.start("pgpool", "pgpool", "--dont-detach", "--config-file", config, "--pcp-file", f.write("pcp.conf", ""))
	export := docexample.Block(f.t, postgresPage, "export LEADER_STORE='postgres://elector:PASSWORD@host1:5432/mydb'")
	url = strings.Replace(strings.Split(export, "'")[1], "host1", "hub", 1)
	f.hub.awaitOutput("standby", "psql", url, "--command", "SELECT 'standby' WHERE current_setting('transaction_read_only')::bool")
	return url
}

// awaitLeader waits until the latest work of an election is from m.
func (f *fleet) awaitLeader(e election, m *machine) {
	f.t.Helper()
	eventually(f.t, m.name+" to lead "+e.key, func() error {
		spans := f.spans(e)
		if got := spans[len(spans)-1].host; got != m.name {
			return fmt.Errorf("got a leader on %s", got)
		}
		return nil
	})
}

// join starts leader run on m, with the machine's name as its ID.
func (f *fleet) join(e election, m *machine, flags ...string) {
	command := []string{f.leader, "run", "--store", e.url, "--key", e.key, "--id", m.name}
	m.start(e.key, slices.Concat(command, flags, []string{"--", "bash", "-c", shellWork})...)
}

func TestPgpool(t *testing.T) {
	require(t, "curl", "etcd", "patroni", "pgpool", "psql")
	t.Parallel()
	built := build(t, postgresPage)

	for name, run := range map[string]func(*fleet, election){
		"preempt": func(f *fleet, e election) {
			f.join(e, f.app2, "--priority", "10", "--preempt")
			f.awaitLeader(e, f.app2)
		},
		"step-down": func(f *fleet, e election) {
			f.join(e, f.app2)
			// A candidate that only polls would not need the primary's list of connections.
			listens := fmt.Sprintf("SELECT id FROM leader_candidates WHERE key = '%s' AND id = 'app2' AND listener <> ''", e.key)
			f.hub.awaitOutput("app2", psql("host1", "mydb", listens)...)
			f.hub.run(f.leader, "step-down", "--store", e.url, "--key", e.key, "--to", "app2")
			f.awaitLeader(e, f.app2)
		},
		"doctor": func(f *fleet, e election) {
			f.hub.awaitOutput("0 WARN, 0 FAIL", f.leader, "doctor", "--key", e.key, "--store", e.url)
			rejected := e.url + "?target_session_attrs=read-write"
			f.hub.awaitOutput("Pgpool-II", "sh", "-c", `! "$0" doctor --store "$1"`, f.leader, rejected)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, built)
			startPatroni(f, false)
			url := startPgpool(f)
			f.add("pooled", url, "DATABASE_URL="+url)
			f.launchLeaders()
			run(f, f.elections[0])
		})
	}
}
