package browsertest

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/calendar"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
	"example.com/leaderelection/register"
)

func TestScheduledJobShowsItsNextRun(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	must.Run(t, exec.Command(leader, "once", "--store", server.URL(), "--key", "invoices", "--ttl", "4s", "--schedule", "@yearly", "--", "true"))
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("list", "done, due in ")
	b.run(`document.querySelector("#list a").click()`)
	b.awaitText("due", "(due in ")
}

func TestGoJobBeforeAndAfterItsFirstRun(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	t.Cleanup(func() { _ = client.Close() })
	election, err := leaderelection.New(redisstore.New(client), leaderelection.NewConfig("invoices"),
		leaderelection.WithSchedule(calendar.Every(365*24*time.Hour)), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	go func() { _ = election.RunSchedule(t.Context(), func(context.Context) error { return nil }) }()
	t.Cleanup(func() { _ = election.Stop() })

	_, address := openDashboard(t, server, "--allow-steering")
	b.do(chromedp.Navigate(address))
	b.awaitText("list", "due in ")
	b.awaitText("summary", "all healthy")
	b.run(`document.querySelector("#list a").click()`)
	b.awaitText("due", "(due in ")
	b.awaitText("term", "has not run yet")
	b.picture("new-job")

	b.click("[data-do=pause]")
	b.confirm()
	b.awaitText("list", "paused by alice, due in ")
	b.picture("new-job-paused")
	b.await(`!document.getElementById("dialog").open`)
	b.click("[data-do=resume]")
	b.confirm()
	b.awaitText("leader", "Scheduled")

	errNoPaper := errors.New("no paper")
	_, err = election.RunNow(t.Context(), func(context.Context) error { return errNoPaper })
	must.Be(t, err, errNoPaper)
	b.awaitText("advice", "call RunNow")
	if summary := b.text("#reason") + b.text("#term"); strings.Count(summary, "see the instance's log") != 1 {
		t.Errorf("the page says %q, want the result once", summary)
	}
	b.picture("failed-job")

	_, err = election.RunNow(t.Context(), func(context.Context) error { return nil })
	must.Succeed(t, err)
	b.awaitText("term", "ran the job: succeeded")
	b.await(`document.getElementById("advice").hidden`)
	b.picture("repeated-job")
}

func TestInterruptedRunShowsThatItWillBeRepeated(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	election, err := leaderelection.New(store, leaderelection.NewConfig("invoices"),
		leaderelection.WithSchedule(calendar.Every(365*24*time.Hour)), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	// After an interrupted call of Once, RunSchedule starts the job without waiting for its time.
	once, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err = election.Once(once, leaderelection.PerSchedule, func(ctx context.Context) error {
		interrupt()
		return hang(ctx)
	})
	must.Be(t, err, context.Canceled)
	go func() { _ = election.RunSchedule(t.Context(), hang) }()
	t.Cleanup(func() { _ = election.Stop() })
	await.That(t, "the start of the run", election.IsLeader)
	must.Run(t, exec.Command(leader, "pause", "--store", server.URL(), "--key", "invoices", "--by", "alice"))

	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("list", "paused by alice, repeat due")
	b.run(`document.querySelector("#list a").click()`)
	b.awaitText("due", "will be repeated if the pause ends")
	b.picture("interrupted-job")

	must.Run(t, exec.Command(leader, "resume", "--store", server.URL(), "--key", "invoices"))
	b.awaitText("leader", "is the leader")
	b.await(`document.getElementById("due").hidden`)
}

func TestCrashedRunIsDrawnAsFailed(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	args := []string{"once", "--store", server.URL(), "--key", "invoices", "--ttl", "4s", "--schedule", "@yearly", "--"}
	started := filepath.Join(t.TempDir(), "started")
	crashing := exec.CommandContext(t.Context(), leader, append(args, "sh", "-c", `sleep 2; touch "$0"; exec sleep 60`, started)...)
	must.Succeed(t, crashing.Start())
	await.That(t, "the start of the run", func() bool {
		_, err := os.Stat(started)
		return err == nil
	})
	must.Succeed(t, crashing.Process.Kill())
	_ = crashing.Wait()
	must.Run(t, exec.Command(leader, append(args, "sleep", "2")...))

	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("list", "invoices")
	b.run(`document.querySelector("#list a").click()`)
	b.await(`document.querySelector("#timeline .run") !== null`)
	b.await(`document.querySelector("#timeline .failed")?.text.includes("did not finish") === true`)
	b.picture("crashed-job")
}

func TestACrashedRunHasOneLength(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	job := contract.Job{Per: time.Hour}
	bid := contract.Bid{Candidate: contract.Candidate{Key: "invoices", ID: "vm-1", TTL: 2 * time.Second}, Claim: "never renewed", Job: job}
	store := redisstore.New(server.Client(t))
	await.That(t, "the start of the run", func() bool {
		state, err := store.Acquire(t.Context(), bid)
		return err == nil && state.Verdict == contract.Granted
	})
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("invoices")
	b.awaitText("history", "did not renew its lease")
	b.awaitText("term", "took "+b.text("#history td:nth-child(3)")+".")
}

func TestResumeEndsTheWaitOfFailedHosts(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	for range 2 {
		job := exec.Command(leader, "once", "--store", server.URL(), "--key", "invoices", "--per", "1h", "--retry-failed", "--", "false")
		if output, _ := job.CombinedOutput(); job.ProcessState.ExitCode() != 1 {
			t.Fatalf("got %v and %q, want the job's exit status 1", job.ProcessState, output)
		}
	}
	_, address := openDashboard(t, server, "--allow-steering")
	b.do(chromedp.Navigate(address))
	b.awaitText("list", "invoices")
	b.run(`document.querySelector("#list a").click()`)
	b.awaitText("go-last", "leader resume --store … --key invoices")
	b.picture("failed-hosts")

	b.run(`document.querySelector("[data-do=resume]:not([hidden])").click()`)
	b.awaitText("consequence", "will no longer go last")
	b.confirm()
	b.await(`document.getElementById("go-last").hidden && document.querySelector("[data-do=resume]").hidden`)
}

func TestAFailedCommandUnderALockIsNotDone(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lock := func(command string) {
		_ = exec.Command(leader, "lock", "--store", server.URL(), "--key", "migrate", "--", command).Run()
	}
	lock("false")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("migrate")
	b.expectText("#leader", "Last run failed")
	b.expectText("#election", "exit status 1", "has completed")
	awaitStatus(t, server, "migrate", "last run failed")
	b.picture("failed-lock")

	lock("true")
	b.awaitText("leader", "Done")
}

func TestAnIdleJobIsNotRunning(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	var logged time.Time
	_, err := elect(t, redisstore.New(server.Client(t)), "invoices", "vm-1").Once(t.Context(), time.Hour, func(context.Context) error {
		logged = time.Now().UTC()
		return nil
	})
	must.Succeed(t, err)
	idle := time.Now().Add(time.Second)
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("invoices")
	b.awaitText("history", "vm-1")

	b.ask(logged.Format(time.Stamp) + " vm quick[1]: sent invoices")
	b.expectText("#picked", "vm-1 ran the job")
	b.ask(idle.Format(time.RFC3339Nano))
	b.awaitText("picked", "The job was not running")
}

func TestAHealthyLockIsNotAnOutage(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	client := server.Client(t)
	now := time.Now()
	addEvent(t, client, "migrate", now, pastEvent{10 * time.Minute, register.Event{Kind: "begin", Term: 1, Holder: "vm-1"}})
	addEvent(t, client, "migrate", now, pastEvent{9 * time.Minute, register.Event{Kind: "end", Term: 1, Holder: "vm-1", Reason: "finished"}})
	must.Run(t, exec.Command(leader, "lock", "--store", server.URL(), "--key", "migrate", "--", "true"))
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("migrate")
	b.awaitText("history", "vm-1")
	b.ask(now.Add(-5 * time.Minute).Format(time.RFC3339))
	b.expectText("#picked", "No leader for 9m")

	start(t, server, "lock", "--key", "migrate", "--", "sleep", "1000")
	b.awaitText("history", "current leader")
	b.expectText("#picked", "No leader for 9m")
	b.expectText("#picked", "vm-1 finished its work")
	// A service whose command has exited with 0 has the same history, so the time must stay visible.
	b.expectText("#election", "no leader for 9m", "take over", "lock")
	if red := b.evaluate(`String(document.querySelectorAll("#timeline .gap, #history .bad, #others.warn").length)`); red != "0" {
		t.Errorf("got %s marks of an outage, want none", red)
	}
	b.picture("held-lock")
}
