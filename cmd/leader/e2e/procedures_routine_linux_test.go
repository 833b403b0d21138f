package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file follows the page of routine tasks. The fleet stands in for systemd.

const routinePage = "../../../docs/operations/routine.md"

// exportAll returns shell code that exports the variables.
func exportAll(env ...string) string { return "export '" + strings.Join(env, "' '") + "'\n" }

// onMachine runs a block of the page as the operator, on the machine of the instance id.
func (f *fleet) onMachine(id, prefix string, flags ...string) (output string) {
	f.Helper()
	settings := filepath.Join(f.dir, id+".env")
	r := reader{
		fleet:        f,
		page:         routinePage,
		placeholders: []string{"/etc/leader/consumer.env", "'" + settings + "'", "consumer", "jobs", "ID", id},
		profile:      exportAll(f.operatorEnv()...),
	}
	startUnit := func() {
		shared := f.env
		f.env = slices.Concat(shared, strings.Fields(contentOf(settings)))
		f.start(id, flags...)
		f.env = shared
		f.awaitJoined(id)
	}
	for line := range strings.Lines(r.block(prefix)) {
		switch {
		case strings.HasPrefix(line, "systemctl disable --now leader@jobs"):
			f.stop(id)
		case strings.HasPrefix(line, "systemctl enable --now leader@jobs"):
			startUnit()
		case strings.HasPrefix(line, "systemctl restart leader@jobs"):
			f.stop(id)
			startUnit()
		case strings.HasPrefix(line, "systemctl"):
			f.Fatalf("got %q, want a command that this test can simulate", line)
		default:
			output = r.run(line)
		}
	}
	return output
}

func TestProcedureMaintainTheLeadersMachine(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		id := f.launch().id

		f.onMachine(id, "leader step-down")
		f.awaitLeader()
		f.onMachine(id, "systemctl enable")
		status := f.onMachine(id, "leader step-down --key consumer --to")

		if !regexp.MustCompile(`(?m)^leader +` + id + `$`).MatchString(status) {
			f.problemf("got the following status, want the leader %s:\n%s", id, status)
		}
	})
}

func TestProcedureMaintainAPreferredMachine(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		f.use(redisURL(startRedis(t).Addr()))
		preferred := []string{"--priority", "1", "--preempt"}
		f.start("a", preferred...)
		f.runJob()
		f.awaitLeader()
		f.start("b")
		f.awaitJoined("b")

		f.onMachine("a", "leader step-down")
		f.awaitLeader()
		f.onMachine("a", "systemctl enable", preferred...)

		await(t, "the preferred instance to lead again", func() bool { return f.awaitLeader().id == "a" })
	})
}

// The second switch is a rollback.
func TestProcedureDeployBlueGreen(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		section := docexample.Section(f.T, routinePage, "## Deploy blue/green")
		steps := regexp.MustCompile(`(?m)^systemctl .*`).FindAllString(section, -1)
		switchColor := func(from, to []string) {
			for step, machines := range [][]string{to, from} {
				for _, id := range machines {
					f.onMachine(id, steps[step])
				}
			}
			if leader := f.awaitLeader(); !slices.Contains(to, leader.id) {
				f.problemf("got the leader %s, want one of %v", leader.id, to)
			}
		}
		blue := []string{"a", "b"}
		green := []string{"c", "d"}
		f.launch()

		switchColor(blue, green)
		switchColor(green, blue)
	})
}

func TestProcedureShortenTheLease(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		f.launch()

		for _, step := range []string{"echo LEADER_HEARTBEAT", "echo LEADER_TTL"} {
			f.onMachine("a", step)
			f.onMachine("b", step)
		}

		f.awaitLeader()
		f.expectIn(f.onMachine("a", "leader status --key consumer --output"), `"ttlSeconds": 2.5`)
		f.roll("--heartbeat", "750ms") // lengthens the lease again, so that the ending survives a stall
	})
}

func TestProcedureRenameAService(t *testing.T) {
	const heading = "## Rename a service"
	unit := contentOf("../../../deploy/systemd/leader@.service")
	unitFlags := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/leader run (.*) -- `).FindStringSubmatch(unit)[1]
	options := strings.TrimPrefix(sectionCommands(t, heading, "OPTIONS=")[0], "OPTIONS=")
	options = strings.ReplaceAll(options, "consumer", "jobs")
	newFlags := strings.Fields(strings.NewReplacer("%i", "jobs-orders", "$OPTIONS", options).Replace(unitFlags))
	onEveryStore(t, func(f *fleet) {
		f.launch()

		for _, id := range []string{"a", "b"} {
			for _, command := range sectionCommands(f.T, heading, "systemctl disable") {
				switch command {
				case "systemctl disable --now leader@consumer":
					f.stop(id)
				case "systemctl enable --now leader@orders":
					f.start(id, newFlags...)
					f.awaitJoined(id)
				default:
					f.Fatalf("got %q, want a command that this test can simulate", command)
				}
			}
		}

		f.flags = newFlags
		f.expectIn(f.leader(0, "status"), fmt.Sprint(f.awaitLeader().term))
	})
}

func retireCommands(t *testing.T) string {
	t.Helper()
	return strings.Join(sectionCommands(t, "## Retire a job or service", "leader resume"), "\n")
}

// Package leadermetrics tests the step that silences the alerts.
func TestProcedureRetireAJobOrService(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		service := start(f.T, f.env, "run", "--key", "jobs-old-service", "--", "sh", "-c", "echo started; exec cat")
		job := start(f.T, f.env, "once", "--key", "jobs-old-job", "--schedule", "@yearly", "--", "true")
		leader := f.launch()
		service.awaitOutput("started")
		job.expectStatus(0)
		f.leader(0, "pause", "--key", "jobs-old-job")

		service.signal(syscall.SIGTERM)
		service.status()
		for _, key := range []string{"jobs-old-service", "jobs-old-job"} {
			f.asOperator(key, retireCommands(f.T))
		}

		if list := f.asOperator("", "leader list"); strings.Contains(list, "jobs-old") {
			f.problemf("got the following list, want it without the retired elections:\n%s", list)
		}
		if !leader.isWorking() {
			f.problemf("%s lost its term, want the other election to be unaffected", leader.id)
		}
	})
}

// A removal describes a store for the procedure that removes all data.
type removal struct {
	profile   string // logs leader and the server's client in as the administrator
	wantError string // of the final check, which otherwise prints nothing
	recreate  func() // the tables, for the ending; can be nil
}

// removals has a function for each row of the page's table that starts that store for the fleet.
var removals = map[string]func(f *fleet) removal{
	"Redis": func(f *fleet) removal {
		server := startRedis(f.T)
		f.use(redisURL(server.Addr()))
		url := "redis://default:" + adminPassword + "@" + server.Addr() + "/3"
		client := shellFunction("redis_cli", server.CLI().Path, "--no-auth-warning -u "+url)
		return removal{profile: exportAll("LEADER_STORE="+url) + client}
	},
	"PostgreSQL": func(f *fleet) removal {
		server := startPostgres(f.T)
		f.use(postgresURL(server.Addr()))
		client := shellFunction("psql", postgrestest.Program(f.T, "psql"), "'"+server.URL()+"'")
		return removal{
			profile:   exportAll("LEADER_STORE="+server.URL()) + client,
			wantError: "table is missing",
			recreate:  func() { createPostgresTables(f.T, server) },
		}
	},
	"MySQL": func(f *fleet) removal {
		server := startMySQL(f.T)
		f.use(mysqlURL(server.Addr()))
		return removal{
			profile:   exportAll("LEADER_STORE=mysql://root@"+server.Addr()+"/jobs") + mysqlClient(f.T, server, "jobs"),
			wantError: "table is missing",
			recreate:  func() { mysql(f.T, server, "USE jobs; "+call("schema", "--mysql").stdout) },
		}
	},
	"etcd": func(f *fleet) removal {
		cluster := startEtcd(f.T, 1)
		f.use(etcdURL(cluster))
		client := etcdctlCommand(f.T, cluster.Members[0])
		return removal{profile: exportAll(f.env...) + shellFunction("etcdctl", client.Path, strings.Join(client.Args[1:], " "))}
	},
	"A directory": func(f *fleet) removal {
		f.use("file://" + f.dir + "/store")
		return removal{profile: exportAll(f.env[0], "LC_ALL=C"), wantError: "No such file"}
	},
}

// mysqlClient returns shell code that logs the command mysql in as the administrator.
func mysqlClient(t *testing.T, server *mysqltest.Server, database string) string {
	t.Helper()
	options := fmt.Sprintf("--no-defaults --host=127.0.0.1 --user=root --port=%d %s", server.Port, database)
	return shellFunction("mysql", servertest.Program(t, "mysql", "apt-get install mariadb-client"), options)
}

func TestProcedureRemoveAllStoredData(t *testing.T) {
	nightly(t)
	t.Parallel()
	for store, startStore := range removals {
		t.Run(store, func(t *testing.T) {
			procedure(t, func(f *fleet) { f.removeAllData(store, startStore(f)) })
		})
	}
}

func (f *fleet) removeAllData(store string, removal removal) {
	f.launch()
	f.leader(0, "pause")
	r := reader{fleet: f, page: routinePage, profile: removal.profile}
	_, row, _ := strings.Cut(docexample.Section(f.T, routinePage, "## Remove all stored data"), "\n| "+store+" | ")
	row = strings.NewReplacer(
		`\|`, "|",
		" mydb", "", // the profile selects the database
		"redis-cli", "redis_cli", // sh allows no hyphen in a function's name
		"/var/lib/leader", "'"+f.dir+"/store'",
	).Replace(row)
	commands := docexample.Spans(row, " ")
	runForEachName := func(script string) {
		r.run(strings.ReplaceAll(script, "NAME", "jobs"))
		if strings.Contains(script, "NAME") {
			r.run(strings.ReplaceAll(script, "NAME", "jobs-daily"))
		}
	}

	f.expectIn(r.run(r.block("leader list --shards")), "jobs-daily")
	f.stopAll()
	runForEachName(retireCommands(f.T))
	runForEachName(commands[0])

	check := strings.ReplaceAll(commands[1], "NAME", "") // which finds the keys of any name
	if removal.wantError != "" {
		f.expectIn(r.run("! "+check+" 2>&1"), removal.wantError)
	} else if left := strings.TrimSpace(r.run(check)); left != "" {
		f.problemf("%s: got %q, want no keys", check, left)
	}
	if removal.recreate != nil {
		removal.recreate()
	}
	f.losesRecords = true
}
