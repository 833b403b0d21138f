package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// This file runs the schedulers of frameworks with leader run or once, as the guides say. They follow
// the real clock, so each test takes minutes.

// awaitScheduled is like await, for a condition that waits for the start of a minute. It allows for two
// minutes, because a stalled scheduler can miss one.
func awaitScheduled(t *testing.T, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for !condition() && time.Now().Before(deadline) {
		time.Sleep(100 * time.Millisecond)
	}
	await(t, what, condition)
}

// Each handover interrupts the task, which leaves its lock in the cache that both instances share.
func TestApplicationsInLaravelRunTheirTaskInEachTerm(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "php")
	dir := t.TempDir()
	shell := readerShell(t, dir)
	write(t, dir, "artisan", contentOf("testdata/laravel/artisan"), 0o600)
	shell("php artisan list").expectStatus(0) // fails without php-laravel-framework
	instance := func(id string) *process {
		return shell("export LEADER_TTL=1h LEADER_ID=" + id + "; exec " + docexample.Block(t, jobsGuide, "leader run --key tasks"))
	}
	awaitRuns := func(want string) {
		t.Helper()
		awaitScheduled(t, "runs of the task on "+want, func() bool {
			return strings.Join(strings.Fields(contentOf(filepath.Join(dir, "runs"))), " ") == want
		})
	}

	instance("a")
	awaitRuns("a")
	b := instance("b")
	b.awaitFollowing()

	shell("leader step-down --key tasks").expectStatus(0)
	awaitRuns("a b")

	b.signal(syscall.SIGTERM)
	b.status()
	awaitRuns("a b a")

	instance("b").awaitFollowing()
	shell("leader step-down --key tasks").expectStatus(0)
	awaitRuns("a b a b")
}

// recordEarlierRuns gives the tasks a last run, as they have after their first day. Without one,
// django-celery-beat counts from its own start, which would hide a run that it has not saved.
const recordEarlierRuns = `from django.utils import timezone
from django_celery_beat.models import PeriodicTask
PeriodicTask.objects.update(last_run_at=timezone.now())`

// Instance b sends the daily tasks and crashes. Neither a's second term nor b's next process may
// send them again. Each instance has its own directory, as it would on its own machine.
func TestApplicationsInCeleryBeatSendATaskOnce(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "celery")
	const guide = "../../../docs/guides/run.md"
	dir := t.TempDir()
	shell := readerShell(t, dir)
	write(t, dir, "shop.py", contentOf("testdata/celery/shop.py"), 0o600)
	write(t, dir, "settings.py", contentOf("testdata/celery/settings.py")+docexample.Block(t, guide, "INSTALLED_APPS"), 0o600)
	const django = `export PYTHONPATH="$PWD" DJANGO_SETTINGS_MODULE=settings; `
	must.Succeed(t, os.Symlink("/usr/bin/python3", filepath.Join(dir, "python3"))) // apt installs Celery for this Python
	shell(django + "python3 -m django migrate").expectStatus(0)
	due := time.Now().Add(time.Minute + testTimeout).Truncate(time.Minute)
	instance := func(id string) *process {
		machine := fmt.Sprintf("export DUE=%d LEADER_TTL=1h LEADER_ID=%[2]s; mkdir -p %[2]s; cd %[2]s; ", due.Unix(), id)
		return shell(django + machine + "exec " + docexample.Block(t, guide, "leader run --key beat"))
	}
	sent := func(p *process, task string) int {
		return strings.Count(p.stdout.String()+p.stderr.String(), "Sending due task "+task)
	}
	// Beat sends the overdue tasks first, and has finished with one task when it sends the next.
	awaitTicks := func(p *process) {
		t.Helper()
		before := sent(p, "tick")
		await(t, "two more ticks", func() bool { return sent(p, "tick") >= before+2 })
	}

	a := instance("a")
	awaitTicks(a)
	shell(django + "python3 -m django shell -c '" + recordEarlierRuns + "'").expectStatus(0)
	b := instance("b")
	b.awaitFollowing()
	shell("leader step-down --key beat").expectStatus(0)
	awaitScheduled(t, "the daily tasks", func() bool { return sent(b, "invoices") > 0 && sent(b, "reminders") > 0 })
	awaitTicks(b)

	beat, err := strconv.Atoi(contentOf(filepath.Join(dir, "b", "pid")))
	must.Succeed(t, err)
	kill(t, beat, syscall.SIGKILL)
	b.signal(syscall.SIGTERM)
	b.status()
	awaitTicks(a)
	restarted := instance("b")
	restarted.awaitFollowing()
	a.signal(syscall.SIGTERM)
	awaitTicks(restarted)

	for _, task := range []string{"invoices", "reminders"} {
		if got := sent(a, task) + sent(b, task) + sent(restarted, task); got != 1 {
			t.Errorf("the daily task %s was sent %d times, want once", task, got)
		}
	}
}

// An instance is killed while it runs the job, and the other one takes over. Only the job's sleep
// is changed, so that the run cannot finish before the kill.
func TestApplicationsInAPSchedulerTakeOverFromAKilledInstance(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "/usr/bin/python3") // apt installs APScheduler for this Python
	dir := t.TempDir()
	shell := readerShell(t, dir)
	program := docexample.Block(t, jobsGuide, "import os")
	write(t, dir, "jobs.py", strings.Replace(program, "time.sleep(10)", `time.sleep(int(os.environ["SLEEP"]))`, 1), 0o600)
	const started = "sending the invoices due at "

	a := shell("SLEEP=3600 exec /usr/bin/python3 jobs.py")
	awaitScheduled(t, "a run on the first instance", func() bool { return strings.Contains(a.stdout.String(), started) })
	b := shell("SLEEP=0 exec /usr/bin/python3 jobs.py")
	awaitScheduled(t, "the other instance to wait", func() bool { return strings.Contains(b.stderr.String(), "following") })
	if output := b.stdout.String(); output != "" {
		t.Errorf("got %q from the second instance while the job ran on the first, want no output", output)
	}

	a.signalAll(syscall.SIGKILL)

	awaitScheduled(t, "a run on the second instance", func() bool { return strings.Contains(b.stdout.String(), started) })
	b.signal(syscall.SIGTERM)
	b.expectStatus(0)
}
