package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/mysqltest"
)

// This file follows the procedures in the guides to jobs and migrations.

// distantSchedule returns a daily schedule whose period does not end during a test.
func distantSchedule() string { return fmt.Sprintf("0 %d * * *", (time.Now().Hour()+12)%24) }

func TestProcedureRepeatAFailedCommand(t *testing.T) {
	const retry = "/usr/bin/leader once --retry-failed"
	docexample.MustBeIn(t, jobsGuide, docexample.Block(t, "../../../docs/operations/runbook.md", retry))
	procedure(t, func(f *fleet) {
		f.use("file://" + t.TempDir())
		f.runJob()
		job := write(t, f.dir, "job", "#!/bin/sh\necho out of paper; exit 3\n", 0o700)
		schedule := distantSchedule()
		r := reader{
			fleet:        f,
			page:         jobsGuide,
			placeholders: []string{"/usr/bin/", "", "/usr/local/bin/send-invoices", "'" + job + "'", nightlySchedule, schedule},
			profile:      exportAll(f.env...),
		}
		mail := r.run("exec 2>&1; ! " + strings.TrimPrefix(r.block(nightlySchedule), schedule))
		f.expectIn(mail, "out of paper")
		hint := r.run("leader once --key invoices --schedule '" + schedule + "' -- true 2>&1 || echo status $?")
		f.expectIn(hint, "status 121")
		f.expectIn(hint, `put --retry-failed directly after "leader once"`)
		write(t, f.dir, "job", "#!/bin/sh\necho invoices sent\n", 0o700)

		output := r.run(r.block(retry)) + r.run(r.block(retry))

		f.expectIn(output, "exit status 0")
		if runs := strings.Count(output, "invoices sent"); runs != 1 {
			f.problemf("two retries ran the job %d times, want once", runs)
		}
	})
}

// Three shells stand in for the containers.
func TestProcedureMigrateFromAnEmptyDatabase(t *testing.T) {
	nightly(t) // only the nightly job installs the client
	procedure(t, func(f *fleet) {
		server := mysqltest.Start(t)
		r := reader{
			fleet:        f,
			page:         migrationsGuide,
			placeholders: []string{"host1:3306", byName(server.Addr()), "'PASSWORD'", "'" + userPassword + "'"},
			profile:      mysqlClient(t, server, ""),
		}
		write(t, f.dir, "migrate", "#!/bin/sh\nexec flock -n migrating sleep 1\n", 0o700) // fails in an overlap
		write(t, f.dir, "app", "#!/bin/sh\necho serving\n", 0o700)

		r.run(r.block(`mysql -e "CREATE DATABASE`))
		write(t, f.dir, "start.sh", r.block("leader lock"), 0o600)
		f.env = r.exported("export LEADER_STORE")[:1]
		output := r.run(exportAll(f.env...) + "cd '" + f.dir + "'; for i in 1 2 3; do sh start.sh 2>&1 & done; wait")

		if serving := strings.Count(output, "serving"); serving != 3 {
			f.problemf("got %d applications, want 3:\n%s", serving, output)
		}
		f.runJob()
	})
}
