package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestNotifySocketIsAFileThatIsRemoved(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, end := range map[string]func(t *testing.T, leader *process, guardian int){
		"the command exits": func(_ *testing.T, leader *process, _ int) { _, _ = fmt.Fprintln(leader.stdin) },
		"leader is stopped": func(_ *testing.T, leader *process, _ int) { leader.signal(syscall.SIGTERM) },
		"leader is killed":  func(_ *testing.T, leader *process, _ int) { leader.signal(syscall.SIGKILL) },
		"the guardian is killed": func(t *testing.T, _ *process, guardian int) {
			kill(t, guardian, syscall.SIGKILL)
		},
		"both are killed, and another leader starts": func(t *testing.T, leader *process, guardian int) {
			leader.signal(syscall.SIGSTOP)
			kill(t, guardian, syscall.SIGKILL)
			leader.Kill()
			startRun(t, redisWithoutQuarantine(t).URL(), watched("--", "true")...).expectStatus(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader, _, guardian := oneWatchedCommand(t, "--watchdog", "1h")
			path := leader.notifySocket().RemoteAddr().String()
			if info, err := os.Stat(path); err != nil || info.Mode().Type() != fs.ModeSocket {
				t.Fatalf("$NOTIFY_SOCKET is %s, want the path of a socket (error %v)", path, err)
			}
			end(t, leader, guardian)
			await(t, "the removal of "+path, func() bool { _, err := os.Stat(path); return errors.Is(err, fs.ErrNotExist) })
		})
	}
}

func TestCommandOfAnotherUserCanReportProgress(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	servertest.Program(t, "setpriv", "apt-get install util-linux")
	servertest.Program(t, "systemd-notify", "apt-get install systemd")
	private := t.TempDir()
	must.Succeed(t, os.Chmod(private, 0o700))
	leader := start(t, []string{"LEADER_STORE=" + redisWithoutQuarantine(t).URL(), "TMPDIR=" + private}, "run", "--watchdog", "1h", "--ttl", "1m", "--",
		"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c", "systemd-notify WATCHDOG=trigger; read line")
	leader.awaitLog("command reported that it is stuck")
}

func TestLogExplainsThatNoKeepaliveHasEverCome(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for message, want := range map[string]bool{"READY=1": true, "WATCHDOG=1\x00": false, "WATCHDOG=trigger": false} {
		leader, _, _ := oneWatchedCommand(t, "--watchdog", "1h")
		leader.notify(message)
		leader.notify("WATCHDOG_USEC=1000")
		leader.awaitLog("stopping the command")
		if got := strings.Contains(leader.stderr.String(), "has never sent WATCHDOG=1"); got != want {
			t.Errorf("after %q: got the explanation: %t, want %t", message, got, want)
		}
	}
}

func TestApplicationsThatSupportTheWatchdogOfSystemd(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "sidekiq", "puma")
	dir := t.TempDir()
	for name, args := range map[string][]string{
		"sidekiq": {"-r", write(t, dir, "app.rb", "class Nothing; include Sidekiq::Worker; end", 0o600)},
		"puma":    {"-b", "tcp://" + servertest.FreeAddress(), write(t, dir, "config.ru", "run ->(_) { [200, {}, []] }", 0o600)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const watchdog = 10 * time.Second
			leader := start(t, []string{"LEADER_STORE=" + redisWithoutQuarantine(t).URL(), "REDIS_URL=" + redistest.Start(t).URL()},
				append([]string{"run", "--watchdog", watchdog.String(), "--ttl", "1m", "--grace", "1s", "--", "sh", "-c", `echo $$; exec "$@"`, "sh", name}, args...)...)
			leader.awaitOutput("Pinging systemd watchdog")
			time.Sleep(2 * watchdog)
			if leader.HasEnded() || strings.Contains(leader.stderr.String(), "stopping the command") {
				t.Fatal("the application did not keep running")
			}
			var pid int
			_, err := fmt.Sscan(leader.stdout.String(), &pid)
			must.Succeed(t, err)
			kill(t, pid, syscall.SIGSTOP)
			leader.awaitLog("stopping the command")
		})
	}
}
