package e2e

import (
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The message for other kills would make the user look for a lack of memory.
func TestAJobThatIsKilledDuringAShutdownReportsTheShutdown(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	leader := onceWithSystemctl(t, url, "echo stopping; exit 1", "kill -KILL $$")
	leader.expect(exit.Signalled+int(syscall.SIGKILL), "", "command failed during a shutdown")
	expectIn(t, ask(t, url, exit.JobLate, "status", "--key", "invoices"), "stopped, exit status 137")
}

// The term ends while leader waits for the job's child, so only this instance's next term can record
// the result.
func TestAJobKeepsItsResultIfItsTermEndsBeforeItsChild(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	for _, test := range []struct {
		key, end, wantLog, wantResult string
		wantStatus                    int
	}{
		{key: "killed", end: "kill -KILL $$", wantStatus: 137, wantLog: "killed externally", wantResult: "killed, exit status 137"},
		{key: "declined", end: "exit 75", wantStatus: 75, wantLog: "--not-here status", wantResult: "it could not run here: exit status 75"},
	} {
		i := once(t, url, "--key", test.key, "--per", "1h", "--grace", "1h", "--ttl", "1m", "--not-here", "75",
			"--", "sh", "-c", "sleep 1000 & "+test.end)
		i.awaitLog("waiting for processes that the command left running")
		callOn(url, "step-down", "--key", test.key) // its status depends on whether it sees the brief next term
		i.expect(test.wantStatus, "", test.wantLog)
		if last := askFor[report.History](t, url, 0, "history", "--key", test.key).Terms[0]; last.Result != test.wantResult {
			t.Errorf("%s: got the term %+v, want the result %q", test.key, last, test.wantResult)
		}
	}
	once(t, url, "--key", "killed", "--per", "1h", "--", "sh", "-c", "kill -KILL $$").expect(137, "", "the job has failed")
}

func TestStatus137CountsAsAKillAsTheHelpSays(t *testing.T) {
	t.Parallel()
	url := redisWithoutQuarantine(t).URL()
	once(t, url, "--per", "1h", "--", "sh", "-c", "exit 137").expect(137, "", "killed externally")
	expectDone(t, url, false)
	expectIn(t, text.OneLine(call("help", "once").stdout), "any status but 137", "137 counts as SIGKILL")
}
