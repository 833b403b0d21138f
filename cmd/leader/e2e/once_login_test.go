//go:build unix

package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

const loginRefused = "store rejected the login"

func TestAJobWaitsForItsPassword(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	if err := server.Client(t).Do(t.Context(), "ACL", "SETUSER", "worker", "on", ">new", "~*", "&*", "+@all").Err(); err != nil {
		t.Skipf("not tested: %v", err)
	}
	settings := func(password string) string {
		return fmt.Sprintf("store: redis://worker:%s@%s", password, server.Addr())
	}
	dir := t.TempDir()
	job := func(flags ...string) *process {
		args := append([]string{"once", "--config", dir + "/config.yaml", "--key", "invoices", "--per", "day", "--retry", "100ms"}, flags...)
		return start(t, nil, append(args, "--", "sh", "-c", "echo ran >"+dir+"/ran")...)
	}
	write(t, dir, "config.yaml", settings("old"), 0o600)
	noWait, brief, stopped, waiting := job("--no-wait"), job("--wait", "3s"), job(), job("--output-on-failure", "--ttl", "4s")
	noWait.expect(exit.Failed, "", "WRONGPASS")
	if strings.Contains(noWait.stderr.String(), loginRefused) {
		t.Error("the job retried the login despite --no-wait")
	}
	brief.expectStatus(exit.Failed)
	expectIn(t, brief.stderr.String(), "WRONGPASS", "Gave up after retrying for 3s")
	stopped.awaitLog(loginRefused)
	stopped.signal(syscall.SIGTERM)
	stopped.expectStatus(exit.Signalled + int(syscall.SIGTERM))

	waiting.awaitLog(loginRefused)
	write(t, dir, "config.yaml", settings("new"), 0o600)
	waiting.expectStatus(0)
	if last := askFor[report.Status](t, "redis://"+server.Addr(), 0, "status", "--key", "invoices").Job; last == nil || last.Failed {
		t.Errorf("got last run %+v, want a successful run", last)
	}
}

func TestAJobThatIsStoppedDuringAnAcceptedLoginDoesNotRun(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGQUIT} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			server := redisWithoutQuarantine(t)
			server.SetError("WRONGPASS invalid username-password pair")
			link := servertest.NewProxy(t, server.Addr())
			job := once(t, "redis://"+link.Addr(), "--per", "day", "--retry", "100ms", "--", "echo", "ran")
			job.awaitLog(loginRefused)
			link.BlackHole()
			server.SetError("")
			time.Sleep(time.Second) // time for the next attempt to start

			job.signal(sig)
			time.Sleep(500 * time.Millisecond) // time for the signal to arrive during that attempt
			link.Restore()

			job.expect(exit.Signalled+int(sig), "")
		})
	}
}

func TestJobDoesNotRetryOtherConfigurationErrors(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server := redisWithoutQuarantine(t)
	server.SetError("NOPERM this user has no permissions")
	once(t, server.URL(), "--per", "day", "--", "true").expect(exit.Failed, "", "lacks permission")
}

// Otherwise the delayed run would count as the next day's run.
func TestAJobThatHasWaitedForItsLoginKeepsItsDay(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	server, clock := redisWithoutQuarantine(t), newWallClock(t)
	midnight := time.Now().UTC().Truncate(24 * time.Hour).Add(48 * time.Hour)
	server.SetClockBack(-time.Until(midnight))
	server.SetError("WRONGPASS invalid username-password pair")
	i := start(t, []string{"LEADER_STORE=" + server.URL(), "TZ=UTC", clockFile + "=" + clock.file}, "once", "--key", "invoices", "--per", "day", "--retry", "100ms", "--", "true")
	i.awaitLog(loginRefused)
	write(t, "", clock.file, fmt.Sprint(0, int64(time.Until(midnight))), 0o600)
	server.SetError("")
	i.expectStatus(0)
	if p := askFor[report.Status](t, server.URL(), 0, "status", "--key", "invoices").Job.Period; !p.From.Equal(midnight.Add(-24 * time.Hour)) {
		t.Errorf("got a run in the day starting at %v, want the day before %v", p.From, midnight)
	}
}
