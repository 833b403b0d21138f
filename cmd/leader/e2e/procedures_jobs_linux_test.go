package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file runs the procedures that repeat and monitor jobs.

func TestProcedureRunAJobByHand(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		line := []string{"once", "--key", "jobs", "--per", "1h"}
		job := []string{"--", "sh", "-c", recordShift, f.dir}
		f.instances["hung"] = start(f.T, f.env, slices.Concat(line, job)...)
		f.runJob()
		hung := f.awaitLeader()
		waiting := start(f.T, f.env, slices.Concat(line, []string{"--", "sh", "-c", "exit 3"})...)
		await(f.T, "the second machine to follow or exit", func() bool {
			return strings.Contains(waiting.stderr.String(), " leader=") || waiting.HasEnded()
		})
		if !hung.isWorking() || waiting.HasEnded() { // a stall can outlast the lease of the hung job
			f.problemf("got the following log, want a machine that waits for the hung job:\n%s", waiting.stderr.String())
		}

		f.stop("hung") // the waiting machine runs the job, which fails
		f.awaitEnd(hung)
		if status := waiting.status(); status != 3 {
			f.problemf("the waiting machine: got status %d, want 3", status)
		}

		f.expectIn(f.leader(0, "once", "--per", "1h", "--retry-failed", "--", "echo", "retried"), "retried")
		f.expectIn(f.leader(0, "once", "--per", "1h", "--", "false"), "done by")

		// A later --key wins. leader lock must not make the next scheduled run be skipped.
		f.expectIn(f.leader(0, "lock", "--key", "jobs-unscheduled", "--", "echo", "by hand"), "by hand")
		f.expectIn(f.leader(0, "once", "--key", "jobs-unscheduled", "--per", "1h", "--", "echo", "on schedule"), "on schedule")
	})
}

// An empty file would resolve the alerts of all failed jobs.
func TestProcedureJobMetricsSurviveARejectedLogin(t *testing.T) {
	servertest.Program(t, "jq", "apt-get install jq")
	script := docexample.Block(t, "../../../docs/operations/metrics.md", "#!/bin/sh")
	procedure(t, func(f *fleet) {
		server := startRedis(t)
		f.use(redisURL(server.Addr()))
		f.runJob()
		must.Succeed(t, os.Symlink(os.Args[0], filepath.Join(f.dir, "leader")))
		export := func(login string) error {
			url := strings.Replace(redisURL(server.Addr()), loginOf("elector"), login, 1)
			command := exec.Command("sh", "-c", script, "job-metrics", f.dir)
			command.Env = append(os.Environ(), "PATH="+f.dir+":"+os.Getenv("PATH"), "LEADER_STORE="+url)
			return command.Run()
		}

		if err := export(loginOf("viewer")); err != nil {
			f.problemf("as the user viewer: got %v, want status 0", err)
		}
		if export("viewer:outdated") == nil {
			f.problemf("with an outdated password: got status 0, want a failure")
		}

		f.expectIn(contentOf(filepath.Join(f.dir, "leader.prom")), `last_run_failed{election="jobs-daily"} 0`)
	})
}
