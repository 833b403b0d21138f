//go:build unix

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// If the reader of the log has exited, leader keeps running its command and exits with the
// command's status.
func TestLoggingToAClosedPipe(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	log, writer, err := os.Pipe()
	must.Succeed(t, err)
	cmd := exec.Command(os.Args[0], "run", "--store", redisWithoutQuarantine(t).URL(), "--", "sh", "-c", "echo works; read line; exit 7")
	cmd.Stderr = writer
	i := startCommand(t, cmd)
	_ = writer.Close()
	i.awaitOutput("works")
	_ = log.Close()
	_ = i.stdin.Close() // the command exits, which leader logs
	i.expectStatus(7)
}

// Log collectors parse each line separately, so every line must be JSON, including a fatal error.
func TestRunLogsInJSON(t *testing.T) {
	t.Parallel()
	server := redisWithoutQuarantine(t)
	for command, want := range map[string]string{
		"true":            "election has the default name, ",
		"no-such-command": `cannot execute the command: exec: "no-such-command"`,
	} {
		leader := startRun(t, server.URL(), "--log-format", "json", "--", command)
		leader.status()
		var messages []string
		for line := range strings.Lines(leader.stderr.String()) {
			var record struct {
				Time time.Time
				Msg  string
			}
			if err := json.Unmarshal([]byte(line), &record); err != nil || time.Since(record.Time).Abs() > time.Hour {
				t.Errorf("got log line %q (error %v), want JSON with the current time", line, err)
			}
			messages = append(messages, record.Msg)
		}
		if !slices.ContainsFunc(messages, func(message string) bool { return strings.HasPrefix(message, want) }) {
			t.Errorf("%s: got messages %q, want one that starts with %q", command, messages, want)
		}
	}
}
