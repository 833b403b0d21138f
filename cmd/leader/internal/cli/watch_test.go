//go:build linux || darwin

package cli

import (
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
)

// During an outage, the live view shows the last known status and its age.
func TestLiveViewThroughAnOutage(t *testing.T) {
	at := time.Now()
	left := 5.0
	stood := report.Status{Election: "nightly", State: "led", TTL: 10, Remaining: &left, At: at, Leader: &report.Leader{ID: "first", Host: "host", Term: 7}}
	text := strings.Join(liveView(report.Snapshot{Status: stood, Err: errors.New("no route to host"), At: at.Add(3 * time.Second)}, []string{"first leads"}), "\n")
	for _, want := range []string{"no route to host", "3.0s ago", "first", "lease expires", "first leads"} {
		if !strings.Contains(text, want) {
			t.Errorf("got\n%s\nwant it to contain %q", text, want)
		}
	}
}
