package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// Debian's /etc/crontab starts /etc/cron.daily with run-parts --report, which gives a script two pipes.
// The test uses another directory, so that the daily jobs of the real machine don't run.
func TestRealCronRunsTheDocumentedDailyScript(t *testing.T) {
	testenv.SkipIfShort(t)
	if !*required {
		t.Skip("needs root and Debian's cron; run it with -args -required")
	}
	t.Parallel()
	cron := servertest.Program(t, "cron", "apt-get install cron")
	for name, status := range map[string]int{"the job succeeds": 0, "the job fails": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := redistest.Start(t).URL()
			dir := t.TempDir()
			write(t, dir, "cron.daily/invoices", docexample.Block(t, jobsGuide, "#!/bin/sh\n# /etc/cron.daily/"), 0o700)
			crontab := fmt.Sprintf("%s cd / && run-parts --report '%s/cron.daily'\n", nightlySchedule, dir)
			job := fmt.Sprintf("hostname >>'%s/runs'\necho sending\necho no paper >&2\nexit %d\n", dir, status)
			two := time.Now().Add(80 * time.Second).Truncate(time.Minute)
			machines := make([]*process, 0, 2)
			for _, host := range []string{"vm-1", "vm-2"} {
				machines = append(machines, startMachineWith(t, cron, host, dir, url, job, crontab, two))
			}
			time.Sleep(time.Until(two))
			awaitJobAndMail(t, dir, machines)

			mail := contentOf(dir + "/mail")
			t.Logf("mail: %q", mail)
			if runs := strings.Fields(contentOf(dir + "/runs")); len(runs) != 1 {
				t.Errorf("got runs on %v, want one run", runs)
			}
			if status != 0 {
				expectIn(t, mail, "sending\nno paper\n")
			} else if mail != "" {
				t.Errorf("got the mail %q for a success and a skip, want none", mail)
			}
		})
	}
}
