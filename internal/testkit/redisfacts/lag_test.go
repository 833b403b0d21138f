package redisfacts

import (
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestHealthyReplicaShowsLagOfAtMostTwoSeconds(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, _ := startPair(t)
	var highest int
	ok := servertest.RepeatIfStalled(maxRuns, func() bool {
		primary.awaitAcknowledgment()
		highest = 0
		for begun := time.Now(); time.Since(begun) < 5*time.Second; time.Sleep(pollInterval) {
			highest = max(highest, primary.awaitLag(0).lag)
		}
		return highest <= 2
	})
	t.Logf("the highest lag was %d", highest)
	if !ok {
		t.Errorf("got a lag of %d, want at most 2", highest)
	}
}

func TestLagOfFrozenReplicaGrowsInWholeSeconds(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	begun := time.Now() // precedes the last acknowledgment, even if the machine stalls
	primary, replica := startPair(t)
	replica.Pause()

	lag := primary.awaitLag(4).lag
	// The lag is the difference of two truncated times, so it can be almost a second too high.
	if elapsed := time.Since(begun); time.Duration(lag-1)*time.Second > elapsed {
		t.Errorf("got a lag of %d after %v, want a number of seconds", lag, elapsed)
	}
}

func TestSilentReplicaIsDroppedAtReplTimeout(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	const timeout = 5 * time.Second
	begun := time.Now() // precedes the last acknowledgment, even if the machine stalls
	primary, replica := startPair(t)
	replica.Pause()
	primary.do("CONFIG", "SET", "repl-timeout", timeout.Seconds())

	eventually(t, "the replica to be dropped", func() bool { return primary.info("connected_slaves") == "0" })
	if elapsed := time.Since(begun); elapsed < timeout {
		t.Errorf("the replica was dropped after %v, want at least %v", elapsed, timeout)
	}
}

// A primary dates an acknowledgment by the time at which it reads it.
func TestResumedPrimaryShowsOldReportsAsFresh(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	var lags []int
	ok := servertest.RepeatIfStalled(maxRuns, func() bool {
		primary.Pause()
		time.Sleep(2 * time.Second) // the replica's acknowledgments wait in the primary's socket
		replica.Pause()
		defer replica.Resume()
		time.Sleep(4 * time.Second)
		primary.Resume()

		// The primary may serve the first request before it reads the acknowledgments.
		lags = []int{primary.awaitLag(0).lag, primary.awaitLag(0).lag}
		return lags[1] <= 1
	})
	t.Logf("the lags were %v", lags)
	if !ok {
		t.Errorf("got a lag of %d for a replica that was frozen for 4s, want at most 1", lags[1])
	}
}

func TestReplicaThatSavesAtShutdownIsSilentButConnected(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	replica.do("CONFIG", "SET", "rdb-key-save-delay", (10 * time.Minute).Microseconds())
	dial(t, replica.Addr()).send("SHUTDOWN SAVE")
	primary.awaitLag(4)
}

func TestReplicaThatRunsSlowCommandIsSilentButConnected(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	dial(t, replica.Addr()).send("DEBUG SLEEP 600")
	primary.awaitLag(4)
}
