//go:build linux || darwin

package filestore_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
)

const (
	hangsGuide  = "../docs/guides/hangs.md"
	tickerGuide = "../docs/guides/ticker.md"
)

func TestQuickStartContinuesOnAnotherInstance(t *testing.T) {
	t.Parallel()
	fleet := docexample.NewFleet(t, docexample.Block(t, "../README.md", "package main"))
	for range 2 {
		instance := fleet.Start()
		instance.Await("sending the invoices")
		instance.Stop()
	}
}

func TestTickerInTheGuideWorksInItsSecondTerm(t *testing.T) {
	t.Parallel()
	docexample.RunLoopForTwoTerms(t, tickerGuide, "sending a batch")
}

// The lease lasts an hour here, so that a stall cannot end it.
func TestTickerInTheGuideFinishesItsBatchBeforeAHandover(t *testing.T) {
	t.Parallel()
	program := strings.NewReplacer(
		`leaderelection.NewConfig("outbox")`, "config",
		"store :=", `config := leaderelection.NewConfig("outbox")
			config.LockTTL = time.Hour
			config.HeartbeatInterval = 10 * time.Minute
			store :=`,
		"10*time.Second", "time.Hour",
	).Replace(docexample.Block(t, tickerGuide, "package main"))
	fleet := docexample.NewFleet(t, program)
	first := fleet.Start()
	first.Await("leading")
	second := fleet.Start()
	second.Await("following")
	first.Await("sending a batch")
	first.Stop()
	second.Await("sent the batch")
	second.Stop()

	running := 0
	for _, line := range fleet.Log() {
		running += strings.Count(line.Text, "sending a batch") - strings.Count(line.Text, "sent the batch")
		if running > 1 {
			t.Fatalf("process %d started a batch before the previous one had finished", line.Pid)
		}
	}
}

func TestTickerInTheGuideExitsIfStartFails(t *testing.T) {
	t.Parallel()
	fleet := docexample.NewFleet(t, docexample.Block(t, tickerGuide, "package main"))
	must.Succeed(t, os.WriteFile(filepath.Join(fleet.Dir, "elections"), nil, 0o600)) // not a directory
	instance := fleet.Start()
	await.That(t, "the program to exit", instance.HasEnded)
	if instance.Err == nil {
		t.Error("the program exited with 0, want a failure")
	}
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
