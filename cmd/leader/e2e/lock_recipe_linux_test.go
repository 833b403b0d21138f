package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests follow the recipe for two jobs that never overlap, with three instances of each job.

var recipeJobs = []string{"backup", "vacuum"}

// recipeJob is the script of both jobs. It records its start, and finishes once the file NAME.may-end
// exists. Like many programs, it exits with 0 when it is stopped.
const recipeJob = `#!/bin/sh
cd "${0%/*}"
trap 'exit 0' TERM
exec 9>>flock
flock -n 9 || echo "$1" >>overlaps
echo "$1" >>starts
for _ in $(seq 3000); do [ -e "$1.may-end" ] && echo "$1" >>finishes && exit; sleep 0.1; done
exit 1
`

// twoJobs is one night of both jobs.
type twoJobs struct {
	t        *testing.T
	url, dir string
	link     *servertest.Proxy // between the machines and the store
}

// recipeNight is what happens to the jobs in one night.
type recipeNight struct {
	isQuick   bool
	isPaused  bool   // backup is paused from the start
	lockFlags string // of backup
	play      func(j twoJobs)
}

var recipeNights = map[string]recipeNight{
	"a waiter is stopped": {
		isQuick: true,
		play: func(j twoJobs) {
			holder, waiter := j.awaitHolderAndWaiter()
			kill(j.t, j.lockProcessOf(waiter), syscall.SIGTERM)
			j.expectRecord(waiter, "exit status 143")
			j.letEnd(holder, waiter)
			j.expectRecord(holder, "")
		},
	},
	"a job is paused": {
		isQuick:  true,
		isPaused: true,
		play: func(j twoJobs) {
			j.letEnd(recipeJobs...)
			j.expectRecord("vacuum", "")
			if j.count("starts", "backup") > 0 {
				j.t.Error("the paused job has started")
			}
			ask(j.t, j.url, 0, "resume", "--key", "backup")
			j.expectRecord("backup", "")
		},
	},
	"a job hangs": {
		lockFlags: "--watchdog 1s ",
		play: func(j twoJobs) {
			j.letEnd("vacuum")
			j.expectRecord("backup", "exit status 122")
			j.expectRecord("vacuum", "")
			if starts := j.count("starts", "backup"); starts != 1 {
				j.t.Errorf("the job that hangs started %d times, want once", starts)
			}
		},
	},
	"the store is unavailable for 7 s": {
		play: func(j twoJobs) {
			holder, waiter := j.awaitHolderAndWaiter()
			j.link.Cut()
			time.Sleep(7 * time.Second)
			j.link.Restore()
			time.Sleep(4 * time.Second) // by then, the job's lease has been renewed or lost
			j.letEnd(holder, waiter)
			j.expectRecord(holder, "")
			j.expectRecord(waiter, "")
		},
	},
}

func TestRecipeForTwoJobs(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, night := range recipeNights {
		if !night.isQuick {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newTwoJobs(t, redisWithoutQuarantine(t).Addr(), night)
			var instances []*process
			for _, line := range slices.Repeat(j.lines(night, "@yearly"), 3) {
				instances = append(instances, startRecipe(t, "redis://"+j.link.Addr(), line))
			}
			night.play(j)
			for _, instance := range instances {
				instance.status()
			}
			j.expectNoOverlap()
		})
	}
}

func TestRealCronRunsTheRecipeForTwoJobs(t *testing.T) {
	testenv.SkipIfShort(t)
	if !*required {
		t.Skip("needs root and Debian's cron; run it with -args -required")
	}
	t.Parallel()
	cron := servertest.Program(t, "cron", "apt-get install cron")
	for name, night := range recipeNights {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newTwoJobs(t, redistest.Start(t).Addr(), night)
			var crontab strings.Builder
			for _, line := range j.lines(night, nightlySchedule) {
				crontab.WriteString(nightlySchedule + " " + line + "\n")
			}
			two := time.Now().Add(95 * time.Second).Truncate(time.Minute) // the store is then older than the lock's --ttl
			hosts := []string{"vm-1", "vm-2", "vm-3"}
			for _, host := range hosts {
				startMachineWith(t, cron, host, j.dir, "redis://"+j.link.Addr(), "", crontab.String(), two)
			}
			time.Sleep(time.Until(two))
			night.play(j)
			await(t, "leader to exit on all machines", func() bool {
				return strings.Count(contentOf(j.dir+"/exits"), "\n") == len(hosts)*len(recipeJobs)
			})
			j.expectNoOverlap()
			t.Logf("starts: %s, exit statuses: %s", wordsOf(j.dir+"/starts"), wordsOf(j.dir+"/exits"))
		})
	}
}

func newTwoJobs(t *testing.T, redis string, night recipeNight) twoJobs {
	j := twoJobs{t: t, url: "redis://" + redis, dir: t.TempDir(), link: servertest.NewProxy(t, redis)}
	write(t, j.dir, "job", recipeJob, 0o700)
	if night.isPaused {
		startRun(t, j.url, "--key", "backup", "--", "true").expectStatus(0) // creates the election
		ask(t, j.url, 0, "pause", "--key", "backup")
	}
	return j
}

// lines returns the command line of each job.
func (j twoJobs) lines(night recipeNight, schedule string) (lines []string) {
	for _, name := range recipeJobs {
		line := recipeOf(j.t, "leader lock", fmt.Sprintf("--output-on-failure --key %s --schedule '%s'", name, schedule))
		if name == "backup" {
			line = strings.Replace(line, "-- JOB", night.lockFlags+"-- JOB", 1)
		}
		lines = append(lines, strings.Replace(line, "JOB", fmt.Sprintf("'%s/job' %s", j.dir, name), 1))
	}
	return lines
}

// count returns how often a job has written its name to a file.
func (j twoJobs) count(file, name string) int {
	return strings.Count(contentOf(filepath.Join(j.dir, file)), name)
}

func (j twoJobs) letEnd(names ...string) {
	for _, name := range names {
		write(j.t, j.dir, name+".may-end", "", 0o600)
	}
}

// awaitHolderAndWaiter waits until one job has started and the other waits for the lock.
func (j twoJobs) awaitHolderAndWaiter() (holder, waiter string) {
	j.t.Helper()
	await(j.t, "one job to start, and the other to wait", func() bool {
		time.Sleep(100 * time.Millisecond)
		return contentOf(j.dir+"/starts") != "" && len(statusOf(j.t, j.url, "database").Candidates) > 0
	})
	if j.count("starts", "backup") > 0 {
		return "backup", "vacuum"
	}
	return "vacuum", "backup"
}

// lockProcessOf returns the PID of a job's "leader lock".
func (j twoJobs) lockProcessOf(name string) int {
	j.t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	must.Succeed(j.t, err)
	for _, file := range files {
		args := strings.Split(contentOf(file), "\x00")
		if len(args) > 1 && args[1] == "lock" && slices.Contains(args, j.dir+"/job") && slices.Contains(args, name) {
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			must.Succeed(j.t, err)
			return pid
		}
	}
	j.t.Fatalf("found no leader lock of the job %s", name)
	return 0
}

// expectRecord waits until a job's run is recorded. If failure is empty, the job must have finished
// once and be recorded as a success. Otherwise it must not have finished, and be recorded with failure.
func (j twoJobs) expectRecord(name, failure string) {
	j.t.Helper()
	// After an outage, the lock of a stopped job can last for its whole --ttl.
	deadline := time.Now().Add(2 * testTimeout)
	for statusOf(j.t, j.url, name).Job == nil {
		if time.Now().After(deadline) {
			j.t.Fatalf("timed out waiting for the run of %s", name)
		}
		time.Sleep(100 * time.Millisecond)
	}
	run, finishes := statusOf(j.t, j.url, name).Job, j.count("finishes", name)
	switch {
	case failure == "" && (run.Failed || finishes != 1):
		j.t.Errorf("%s: got %d finishes and the record %+v, want one and a success", name, finishes, run)
	case failure != "" && (!run.Failed || run.Result != failure || finishes != 0):
		j.t.Errorf("%s: got %d finishes and the record %+v, want none and the failure %q", name, finishes, run, failure)
	}
}

func (j twoJobs) expectNoOverlap() {
	j.t.Helper()
	if overlaps := wordsOf(j.dir + "/overlaps"); overlaps != "" {
		j.t.Errorf("%s started beside another job, want no overlap", overlaps)
	}
}
