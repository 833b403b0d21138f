//go:build linux || darwin

package e2e

import (
	"os"
	"testing"

	"example.com/leaderelection/internal/testkit/testenv"
)

// TestOtherStores covers run, step-down, status, list and history.
func TestCommandsWithADirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	env := []string{"LEADER_STORE=file://" + dir, "LEADER_KEY=nightly"}
	run := func(args ...string) string {
		t.Helper()
		p := start(t, env, args...)
		p.expectStatus(0)
		return p.stdout.String()
	}
	run("run", "--ttl", "5m", "--", "true")
	run("forget", "--key", "nightly")
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("after leader forget, the directory contains %v (error %v), want nothing", left, err)
	}
	for _, want := range []string{"first run", "done by"} {
		expectIn(t, run("once", "--per", "1000h", "--ttl", "5m", "--", "echo", "first run"), want)
	}
	run("pause")
	expectIn(t, run("list"), "nightly", "paused")
	run("resume")
}

func TestMissingStoreSuggestsADirectory(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	expectIn(t, call("status", "--key", "nightly").stderr, "no store specified", "LEADER_STORE=file://")
}
