//go:build unix

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The help's bound on a random delay must keep a start in its own period, and the job from being
// overdue. The test uses an hourly job, so that a stall of the machine cannot change the result.
func TestRandomDelayOfTheHelpLosesNoRun(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	help := strings.Join(strings.Fields(call("help", "once").stdout), " ")
	expectIn(t, help, "a random delay of at most a tenth of the shortest time between two runs")
	const longestDelay = time.Hour / 10

	server := redisWithoutQuarantine(t)
	clock := newWallClock(t)
	first := time.Now().UTC().Truncate(time.Hour).Add(2 * time.Hour)
	var ahead time.Duration
	for i, delay := range []time.Duration{0, longestDelay, longestDelay, 0} {
		due := first.Add(time.Duration(i) * time.Hour)
		before := ahead
		ahead = time.Until(due.Add(delay))
		server.SetClockBack(before - ahead)
		write(t, "", clock.file, fmt.Sprint(0, int64(ahead)), 0o600)
		if i > 0 {
			askFor[report.Status](t, server.URL(), 0, "status", "--key", "job") // an overdue job exits with 1
		}
		env := []string{"LEADER_STORE=" + server.URL(), clockFile + "=" + clock.file, "TZ=UTC"}
		job := start(t, env, "once", "--key", "job", "--schedule", "@hourly", "--ttl", "1m", "--", "printenv", "LEADER_RUN_DUE")
		job.expect(0, due.Format(time.RFC3339)+"\n")
	}
}
