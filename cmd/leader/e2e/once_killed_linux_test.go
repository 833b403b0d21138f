package e2e

import (
	"syscall"
	"testing"

	"example.com/leaderelection/cmd/leader/internal/exit"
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
