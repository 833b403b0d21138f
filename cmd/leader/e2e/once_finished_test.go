//go:build unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// faultAtTheEnd is a job that reads a process ID, sends it a signal, and finishes. The fault thus
// coincides with the end of the job, however busy the machine is.
type faultAtTheEnd struct {
	*process
	dir string
}

func startFaultAtTheEnd(t *testing.T, url, signal string, status int, flags ...string) faultAtTheEnd {
	t.Helper()
	dir := t.TempDir()
	// The loop waits for the signal to take effect, as awaitStopped does.
	script := fmt.Sprintf(`cd "$0"; echo >begun; read pid; kill -%s $pid
		while grep -qs '^State:.[RSD]' /proc/$pid/status; do sleep 0.01; done
		echo ran >>runs; exit %d`, signal, status)
	job := faultAtTheEnd{once(t, url, append(flags, "--output-on-failure", "--due", farFromNow(), "--", "sh", "-c", script, dir)...), dir}
	await(t, "the start of the job", func() bool { return contentOf(filepath.Join(dir, "begun")) != "" })
	return job
}

func (e faultAtTheEnd) finish(pid int) {
	e.t.Helper()
	_, _ = fmt.Fprintln(e.stdin, pid)
	_ = e.stdin.Close()
	await(e.t, "the end of the job", func() bool { return e.runs() > 0 })
}

func (e faultAtTheEnd) runs() int {
	return strings.Count(contentOf(filepath.Join(e.dir, "runs")), "ran\n")
}

// laterStart starts the job again and reports whether it ran.
func laterStart(t *testing.T, url string) (ran bool) {
	t.Helper()
	i := once(t, url, "--ttl", shortTTL.String(), "--due", farFromNow(), "--", "echo", "ran")
	i.expectStatus(0)
	return i.stdout.String() == "ran\n"
}

// shortTTL is long enough for a busy machine to keep its lease.
const shortTTL = 6 * time.Second

func TestAJobThatFinishesWhileLeaderIsFrozenIsNotRepeated(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	job := startFaultAtTheEnd(t, url, "STOP", 0, "--ttl", shortTTL.String())
	job.finish(job.cmd.Process.Pid)
	time.Sleep(shortTTL + time.Second)
	job.signal(syscall.SIGCONT)
	job.expectStatus(0)
	if mail, again := job.stderr.String(), laterStart(t, url); job.runs() != 1 || again || mail != "" {
		t.Errorf("got %d runs, a later run: %v, and the mail %q; want one run and no mail", job.runs(), again, mail)
	}
}

// Neither --wait nor --no-wait limits the time for recording the run.
func TestAJobThatFinishesDuringARestartOfRedisIsNotRepeated(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const wait = 2 * shortTTL // a new Redis grants no lease for one TTL
	for flag, outage := range map[string]time.Duration{"--no-wait": shortTTL + time.Second, "--wait=" + wait.String(): shortTTL + 2*time.Second} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t, redistest.WithAOF())
			server.AwaitUptime(shortTTL)
			job := startFaultAtTheEnd(t, server.URL(), "KILL", 0, "--ttl", shortTTL.String(), flag)
			job.finish(server.Process.Pid)
			time.Sleep(outage)
			server.RestartKeepingData()
			job.expectStatus(0)
			if mail, again := job.stderr.String(), laterStart(t, server.URL()); job.runs() != 1 || again || mail != "" {
				t.Errorf("got %d runs, a later run: %v, and the mail %q; want one run and no mail", job.runs(), again, mail)
			}
		})
	}
}

func TestAnOvertakenRunIsReportedWithItsOwnStatus(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, status := range []int{0, 3} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			t.Parallel()
			url := redisWithoutQuarantine(t).URL()
			job := startFaultAtTheEnd(t, url, "STOP", status, "--ttl", shortTTL.String())
			job.finish(job.cmd.Process.Pid)
			if !laterStart(t, url) {
				t.Error("the second instance did not take over")
			}
			job.signal(syscall.SIGCONT)
			job.expect(status, "", "may not have been recorded")
			if job.runs() != 1 {
				t.Errorf("got %d runs in the first process, want 1", job.runs())
			}
		})
	}
}

func TestOutputOnFailureShowsThatTimeZonesDiffer(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	s := newSite(t)
	write(t, s.dir, "job", "echo ran >>'"+s.dir+"/ran'", 0o600)
	berlin, utc := s.machines[0], s.machines[1]
	utc.install(t, "leader", strings.Replace(contentOf(utc.home+"/leader"), siteZone, "UTC", 1))
	s.setClocks(t, time.Date(thisYear+1, time.June, 1, 2, 0, 0, 0, s.zone))
	if mail := berlin.cron(t); mail != "" {
		t.Errorf("the first machine: got the mail %q, want none", mail)
	}
	s.setClocks(t, time.Date(thisYear+1, time.June, 1, 2, 0, 0, 0, time.UTC))
	expectIn(t, utc.cron(t), "time zones differ")
	if runs := contentOf(s.dir + "/ran"); runs != "ran\n" {
		t.Errorf("got the runs %q, want one", runs)
	}
}

// A restart of etcd starts a new raft term, and with it a quarantine that rewrites the record.
func TestNoWaitDoesNotMistakeADeadRunnerForALiveOneOnEtcd(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	etcd := servertest.StartEtcd(t, 1)
	url, flags := "etcd://"+etcd.Members[0].Addr(), []string{"--ttl", shortTTL.String(), "--per", "1h"} //nolint:prealloc // each append must copy the flags
	dead := once(t, url, append(flags, "--", "sh", "-c", `echo begun $PPID; read line`)...)
	dead.awaitOutput("\n")
	var guardian int
	if _, err := fmt.Sscanf(dead.stdout.String(), "begun %d", &guardian); err != nil || guardian == os.Getpid() {
		t.Fatalf("got the output %q, want the guardian's process ID", dead.stdout.String())
	}
	dead.signal(syscall.SIGSTOP) // so that neither process can release the lease
	_ = syscall.Kill(guardian, syscall.SIGKILL)
	dead.signal(syscall.SIGKILL)
	died := time.Now()
	etcd.Kill()
	etcd.Start()
	time.Sleep(time.Until(died.Add(shortTTL + time.Second)))

	job := slices.Concat(flags, []string{"--no-wait", "--", "echo", "ran"})
	first, second := once(t, url, job...), once(t, url, job...)
	first.expectStatus(0)
	second.expectStatus(0)
	if got := first.stdout.String() + second.stdout.String(); strings.Count(got, "ran\n") != 1 {
		t.Errorf("got the output %q, want one run", got)
	}
}
