package instance

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection/internal/testkit/must"
)

// With a shorter idle time, every renewal would need a new connection, and therefore a sentinel.
func TestIdleConnectionsOutlastTheIntervals(t *testing.T) {
	for args, want := range map[string]time.Duration{
		"":                         5 * time.Second,
		"--ttl 1m --heartbeat 40s": 42 * time.Second,
		"--retry 8s":               10 * time.Second,
	} {
		var flags Flags
		var cmd cobra.Command
		flags.AddElectionTo(&cmd)
		must.Succeed(t, cmd.ParseFlags(strings.Fields(args)))
		must.Succeed(t, flags.Complete())
		if got := flags.Store().MaxIdleTime; got != want {
			t.Errorf("%q: got MaxIdleTime %v, want %v", args, got, want)
		}
	}
}
