package validate

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// programs are the installed paths of the programs that the units start.
var programs = regexp.MustCompile(`(?m)^(ExecStart=)/usr\S+/bin/\w+|^(ExecStart=)/usr/bin/\w+`)

// installedUnitWarnings matches what systemd-analyze reports about other packages' units.
var installedUnitWarnings = regexp.MustCompile(`(?m)^(/usr)?/(lib|etc)/systemd/.*\n`)

// units copies the units to a temporary directory and points them at programs that exist here.
func units(t *testing.T) (paths []string) {
	t.Helper()
	files, err := filepath.Glob("../systemd/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("got no units (error %v), want at least one", err)
	}
	dir := t.TempDir()
	for _, file := range files {
		path := filepath.Join(dir, filepath.Base(file))
		must.Succeed(t, os.WriteFile(path, []byte(programs.ReplaceAllString(text(t, file), "${1}${2}/bin/true")), 0o600))
		paths = append(paths, path)
	}
	return paths
}

func TestUnits(t *testing.T) {
	analyze := servertest.Program(t, "systemd-analyze", "make setup-rest")
	for _, unit := range units(t) {
		// systemd-analyze only warns about settings that it ignores, and still exits with 0.
		out, err := exec.Command(analyze, "verify", "--man=no", unit).CombinedOutput()
		out = installedUnitWarnings.ReplaceAll(out, nil)
		if err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%s", filepath.Base(unit), err, out)
		}
		if filepath.Ext(unit) == ".timer" {
			continue // a timer runs no process
		}
		// Exposure ranges from 0 (fully confined) to 100 (unconfined).
		if out, err := exec.Command(analyze, "security", "--offline=yes", "--no-pager", "--threshold=25", unit).CombinedOutput(); err != nil {
			t.Errorf("%s exceeds the exposure threshold of systemd-analyze security: %v\n%s", filepath.Base(unit), err, out)
		}
	}
}

// Checks what the units' comments promise about timeouts and the guardian.
func TestUnitsAllowAGracefulStop(t *testing.T) {
	for _, unit := range units(t) {
		if filepath.Ext(unit) == ".timer" {
			continue
		}
		lines := text(t, unit)
		setting := func(name string) string {
			found := regexp.MustCompile(`(?m)^` + name + `=(.*)$`).FindStringSubmatch(lines)
			if found == nil {
				t.Fatalf("%s has no %s", filepath.Base(unit), name)
			}
			return found[1]
		}
		if stop, err := time.ParseDuration(setting("TimeoutStopSec")); err != nil || stop <= 30*time.Second {
			t.Errorf("%s: got TimeoutStopSec=%v (error %v), want more than 30s", filepath.Base(unit), stop, err)
		}
		if strings.HasPrefix(filepath.Base(unit), "leader@") && (setting("KillMode") != "process" || setting("NotifyAccess") != "main" || setting("Type") != "notify") {
			t.Errorf("%s: want KillMode=process, so that the guardian survives, and Type=notify with NotifyAccess=main, so that only leader notifies systemd", filepath.Base(unit))
		}
	}
}

// systemd names a dynamic user after the template, and not after the instance. Processes of one user
// can read each other's environment and credentials.
func TestEachInstanceOfTheTemplateHasItsOwnUser(t *testing.T) {
	users := regexp.MustCompile(`(?m)^User=.*$`).FindAllString(text(t, "../systemd/leader@.service"), -1)
	if len(users) != 1 || users[0] != "User=leader-%i" {
		t.Errorf("got the settings %q, want only User=leader-%%i", users)
	}
}
