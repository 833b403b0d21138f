package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/testenv"
)

// Between two requests to the store, neither leader nor its guardian has anything to do. If they polled,
// they would wake up at least four times per second.
func TestNoProcessPollsWhileTheCommandRuns(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	leader := startRun(t, redisWithoutQuarantine(t).URL(), "--ttl", "20s", "--", "sh", "-c", "echo ready; exec cat")
	leader.awaitOutput("ready")
	for name, pid := range map[string]int{"leader": leader.cmd.Process.Pid, "the guardian": guardianOf(t, leader)} {
		await(t, name+" to sleep for half a second", func() bool {
			before := schedulingOf(pid)
			if before == "" {
				t.Skip("this kernel does not report when a thread runs")
			}
			time.Sleep(time.Second / 2)
			return schedulingOf(pid) == before
		})
	}
}

// schedulingOf returns a text that changes whenever a thread of the process runs.
func schedulingOf(pid int) (text string) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, file := range files {
		text += contentOf(file)
	}
	return text
}
