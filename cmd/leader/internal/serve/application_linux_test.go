package serve

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// Under lxcfs, a restarted sidecar's uptime is less than that of its application's container.
func TestDeadlineSuitsTheUptimeOfTheApplication(t *testing.T) {
	older, err := uptime()
	must.Succeed(t, err)
	defer func(file string) { uptimeFile = file }(uptimeFile)
	uptimeFile = filepath.Join(t.TempDir(), "uptime")
	must.Succeed(t, os.WriteFile(uptimeFile, []byte("0.00 0.00\n"), 0o600))

	// deadline returns the uptime that app gets for a lease that ends now.
	deadline := func(app *application) (seconds float64) {
		app.line = make(chan string, 1)
		app.sendLead(1, time.Now())
		_, err := fmt.Sscanf(<-app.line, "lead 1 %f %f", new(float64), &seconds)
		must.Succeed(t, err)
		return seconds
	}
	if got := deadline(new(application)); got < older.Seconds()/2 {
		t.Errorf("in another container: got the deadline %v, want about %v", got, older.Seconds())
	}
	if got := deadline(&application{dead: make(chan struct{})}); got > 0 {
		t.Errorf("in the sidecar's PID namespace: got the deadline %v, want at most the sidecar's uptime, 0", got)
	}
}
