//go:build linux || darwin

package filestore_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
)

const hangsGuide = "../docs/guides/hangs.md"

func TestQuickStartWorksInItsSecondTerm(t *testing.T) {
	t.Parallel()
	docexample.RunLoopForTwoTerms(t, "../README.md", "doing the leader's work")
}

func TestWatchdogInTheGuideWorksInItsSecondTerm(t *testing.T) {
	t.Parallel()
	docexample.RunLoopForTwoTerms(t, hangsGuide, "imported", "ORDERS="+os.DevNull)
}

func TestWatchdogInTheGuideReplacesAHungLeader(t *testing.T) {
	t.Parallel()
	fleet := docexample.NewFleet(t, docexample.Block(t, hangsGuide, "package main"))
	must.Succeed(t, os.WriteFile(filepath.Join(fleet.Dir, "a.txt"), []byte("apples"), 0o600))
	first := fleet.Start("ORDERS=a.txt")
	first.Await(`imported "apples"`)

	hang := exec.Command("sh", "-c", docexample.Block(t, hangsGuide, "mkfifo"))
	hang.Dir = fleet.Dir
	must.Run(t, hang)

	await.That(t, "the hung leader to exit", first.HasEnded)
	if first.Err == nil {
		t.Error("the hung leader exited with 0, want a failure")
	}
	first.Await("ERROR left the election")
	// The follower starts only now, because a stall could otherwise let it lead before the hang.
	fleet.Start("ORDERS=" + os.DevNull).Await("imported")
}
