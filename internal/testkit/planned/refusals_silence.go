package planned

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file tests when the only replica of a primary without voters counts as silent.

var silenceRefusals = []refusal{
	{name: "the primary is busy", run: primaryIsBusy},
	{name: "a response is late", run: responseIsLate},
	{name: "a Cluster has one shard", run: clusterHasOneShard},
}

var lagPattern = regexp.MustCompile(`,lag=(\d+)`)

// awaitLag waits until the server's first replica has been silent for at least the given seconds.
func awaitLag(t *testing.T, server *redistest.Server, seconds int) {
	t.Helper()
	client := server.Client(t)
	await.That(t, "a replica's silence", func() bool {
		match := lagPattern.FindStringSubmatch(client.Info(t.Context(), "replication").Val())
		if match == nil {
			return false
		}
		lag, _ := strconv.Atoi(match[1])
		return lag >= seconds
	})
}

// A slow command delays the replica's reports together with the request, so the script sees a long lag.
func primaryIsBusy(t *testing.T, connect Connect) {
	s := startService(t, redistest.WithConfig("enable-debug-command", "yes"))
	s.spare.Kill()
	h := lead(t, connect, s.Target)
	application := s.primary.Client(t)
	var err error
	wasRenewed := servertest.RepeatIfStalled(5, func() bool {
		for range 4 {
			h.expectRenewal()
			awaitLag(t, s.primary, 1)
			var busy sync.WaitGroup
			busy.Go(func() { application.Do(t.Context(), "DEBUG", "SLEEP", "2.5") })
			time.Sleep(50 * time.Millisecond)
			err = h.renew()
			busy.Wait()
			if err != nil && strings.Contains(err.Error(), silent) {
				return false
			}
		}
		return true
	})
	if !wasRenewed {
		t.Errorf("beside a slow command, Renew returned %v, want the healthy replica to count", err)
	}
}

// A replica can be promoted after 3 s. A lease that was requested later would outlast the new primary's
// quarantine, however long its response took.
func responseIsLate(t *testing.T, connect Connect) {
	s := startService(t)
	s.spare.Kill()
	h := lead(t, connect, s.Target)
	s.successor.Pause()
	awaitLag(t, s.primary, 3)
	s.address.Delay(1400 * time.Millisecond)
	if h.renew() == nil {
		t.Error("a renewal counted that was sent 3 s into the replica's silence, want a refusal")
	}
}

func clusterHasOneShard(t *testing.T, connect Connect) {
	c := startClusterOf(t, 1)
	h := lead(t, connect, c.Target)

	c.replica.Pause()
	h.expectRefusal(h.renew, silent)
	h.expectRefusal(h.inOtherElection().acquire, silent)
	var found contract.Inspection
	query := connect(t, c.Target)
	await.Success(t, "an inspection", func() (err error) {
		found, err = query.Inspect(t.Context(), "jobs", 0)
		return err
	})
	if found.Warning != silent || found.WarningKind != contract.WarningReplicaSilent {
		t.Errorf("got the warning %q of kind %d, want %q of kind WarningReplicaSilent", found.Warning, found.WarningKind, silent)
	}

	c.replica.Kill()
	h.expectRenewal()
}
