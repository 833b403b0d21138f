//go:build linux || darwin || windows

package filestore

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

func TestUnusablePathIsAConfigurationError(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must.Succeed(t, os.WriteFile(dir+"/file", nil, 0o600))
	problems := map[string]string{"": "no directory", dir + "/file": "not a directory", dir + "/file/below": "not a directory"}
	if runtime.GOOS == "windows" {
		problems[dir+"/a|b"] = "invalid"
	} else {
		must.Succeed(t, errors.Join(os.Symlink("missing", dir+"/dangling"), os.Symlink("loop", dir+"/loop")))
		problems[dir+"/dangling"], problems[dir+"/loop"], problems[dir+"/"+strings.Repeat("x", 300)] = "not a directory", "invalid", "invalid"
	}
	for path, want := range problems {
		c := newCandidate(t, path, "a")
		expectConfigurationError(t, c.CheckAccess(t.Context(), key), want)
		_, err := c.bid(contract.Job{})
		expectConfigurationError(t, err, want)
	}
}

func TestRelativePathIsResolvedOnce(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	a := newCandidate(t, "state", "a")
	t.Chdir(t.TempDir())
	a.expectBid(contract.Granted)
	newCandidate(t, filepath.Join(dir, "state"), "b").expectBid(contract.Held)
}

func TestDotDotIsAcceptedUnlessItIsAmbiguous(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip(`Windows resolves ".." before it follows links`)
	}
	root, err := filepath.EvalSymlinks(t.TempDir())
	must.Succeed(t, err)
	app := root + "/app"
	must.Succeed(t, errors.Join(os.MkdirAll(app+"/releases/1", 0o700), os.Symlink("releases/1", app+"/current"), os.Symlink("releases", app+"/sibling")))
	newCandidate(t, app+"/shared", "leader").expectBid(contract.Granted)

	t.Chdir(app + "/releases/1")
	for _, path := range []string{"../../shared", app + "/releases/../shared", app + "/sibling/../shared", app + "/missing/../shared", app + "//shared/./"} {
		newCandidate(t, path, path).expectBid(contract.Held)
	}
	t.Chdir(app + "/current") // sets $PWD, as a shell does
	for _, path := range []string{"../../shared", app + "/current/../../shared"} {
		_, err := newCandidate(t, path, path).bid(contract.Job{})
		expectConfigurationError(t, err, "can mean "+root+"/shared or "+app+"/shared")
	}
	if got := namesIn(t, root); len(got) != 1 {
		t.Errorf("the rejected paths left %q, want only app", got)
	}
}

func TestCheckAccessCreatesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must.Succeed(t, New(filepath.Join(dir, "not", "created")).CheckAccess(t.Context(), key))
	if got := namesIn(t, dir); len(got) > 0 {
		t.Errorf("the directory contains %q, want nothing", got)
	}
}
