package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/releases"
	"example.com/leaderelection/internal/testkit/testenv"
)

// During a rolling change, some machines have a release with --due, and others have --schedule.
func TestScheduleBesideDueOfAReleasedVersion(t *testing.T) {
	testenv.SkipIfShort(t)
	if !*required {
		t.Skip("waits for minutes; run it with -args -required -beside")
	}
	t.Parallel()
	eachRelease(t, func(t *testing.T, release releases.Release, old string) {
		if release.Format < 3 {
			t.Skip("this release has no --due")
		}
		server, start := redisWithoutQuarantine(t), time.Now().UTC()
		// The releases have no adjustable clock. So each due time is a new night for them: the first
		// is in the past, and the others are the next minutes.
		for night, versions := range [][2]string{{old, os.Args[0]}, {os.Args[0], old}, {old, os.Args[0]}} {
			due := start.Add(-time.Hour)
			if night > 0 {
				due = time.Now().UTC().Add(time.Minute + 15*time.Second).Truncate(time.Minute)
				time.Sleep(time.Until(due) - 5*time.Second)
			}
			for n, want := range []string{"ran\n", "done by "} {
				when := []string{"--schedule", due.Format("4 15 * * *")}
				if versions[n] == old {
					when = []string{"--per", "day", "--due", due.Format("15:04")}
				}
				args := append(append([]string{"once", "--key", "invoices", "--ttl", "1m"}, when...), "--", "echo", "ran")
				i := startProgram(t, versions[n], []string{"TZ=UTC", "LEADER_STORE=" + server.URL()}, args...)
				if status := i.status(); status != 0 || !strings.HasPrefix(i.stdout.String(), want) {
					t.Errorf("night %d, %q: got exit status %d and output %q, want 0 and the prefix %q", night, when, status, i.stdout.String(), want)
				}
			}
		}
	})
}
