//go:build unix

package guardian

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	eventually "example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
)

func runOnlyAfter(t *testing.T, line string, end Moment) *Guardian {
	t.Helper()
	g, err := New(beGuardian)
	must.Succeed(t, err)
	t.Cleanup(g.Dismiss)
	g.RunAfter(Command{Env: os.Environ(), After: After{Line: line, Within: 30 * time.Second}}, Lease{End: end})
	return g
}

// ends are moments that have come.
func ends() map[string]Moment {
	return map[string]Moment{"over": in(-time.Second), "by the wall clock only": {Mono: in(time.Hour).Mono, Wall: in(-time.Second).Wall}}
}

func TestF46AfterIsNotStartedAfterTheLease(t *testing.T) {
	for name, end := range ends() {
		t.Run(name, func(t *testing.T) {
			if got := <-runOnlyAfter(t, "true", end).AfterEnded(); got != LeftOut {
				t.Errorf("%q", got)
			}
		})
	}
}

func TestF46AfterIsKilledWithTheLease(t *testing.T) {
	for name, end := range ends() {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "begun")
			g := runOnlyAfter(t, ": >"+file+"; sleep 600", in(time.Hour))
			eventually.That(t, "its beginning", func() bool { _, err := os.Stat(file); return err == nil })
			must.Succeed(t, g.Extend(Lease{End: end}))
			if got := <-g.AfterEnded(); !strings.Contains(string(got), "killed, since the lease") {
				t.Errorf("%q", got)
			}
		})
	}
}
