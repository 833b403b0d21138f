package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

func TestResumeOfAllShardsWaitsBrieflyForTheirLeaders(t *testing.T) {
	for name, test := range map[string]struct {
		elected   int // how many of the balancer and the two shards get a leader, half a second apart
		condition string
		limit     time.Duration
	}{
		"all shards":  {elected: 3, condition: report.Healthy, limit: 1700 * time.Millisecond},
		"one shard":   {elected: 2, condition: report.ShardsDown, limit: 2700 * time.Millisecond},
		"no balancer": {elected: 0, condition: report.ShardsDown, limit: 1100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutClock(t, func(t *testing.T, group *election) {
				group.leadShards(0)
				all := []*election{group, group.shard(0), group.shard(1)}
				for _, e := range all {
					e.term("a", contract.End{Reason: contract.ReasonStopped})
				}
				group.submit(contract.RequestPause, "")
				all[1].submit(contract.RequestPause, "") // the wait also covers a shard that was not paused
				for i, e := range all[:test.elected] {
					time.AfterFunc(time.Duration(i+1)*500*time.Millisecond, func() { e.bid("a") })
				}
				var out strings.Builder
				cmd := &cobra.Command{}
				cmd.SetContext(t.Context())
				cmd.SetOut(&out)
				cmd.SetErr(io.Discard)
				flags := adminFlags{queryFlags: queryFlags{key: group.self.Key, output: report.AsTable}, allShards: true}

				start := time.Now()
				must.Succeed(t, flags.resumeAllShards(t.Context(), cmd, flags.operator(group, flags.key)))
				if took := time.Since(start); took > test.limit || !strings.Contains(out.String(), test.condition) {
					t.Errorf("got %q after %v, want %q within %v", out.String(), took, test.condition, test.limit)
				}
			})
		})
	}
}

func TestPauseThatTimesOutNamesTheHungWork(t *testing.T) {
	withAndWithoutClock(t, func(t *testing.T, e *election) {
		const want = `the work of "a" on vm-a has not stopped`
		e.bid("a")
		e.submit(contract.RequestPause, "")
		e.hang()

		err := awaitPaused(t.Context(), e, e.self.Key, time.Now())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("for a shard, got %v, want %q", err, want)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		flags := adminFlags{queryFlags: queryFlags{key: e.self.Key}}
		err = flags.printStatusWhen(ctx, &cobra.Command{}, flags.operator(e, flags.key), func(contract.Inspection) bool { return false })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("for one election, got %v, want %q", err, want)
		}
	})
}

func TestResumeNamesEachPauseThatItEnds(t *testing.T) {
	withAndWithoutClock(t, func(t *testing.T, group *election) {
		group.leadShards(0)
		group.term("a", contract.End{Reason: contract.ReasonStopped})
		pause := func(key, by string) {
			_, err := group.Administer(t.Context(), key, contract.AdminRequest{Kind: contract.RequestPause, By: by})
			must.Succeed(t, err)
		}
		key := group.self.Key
		var messages strings.Builder
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetOut(io.Discard)
		cmd.SetErr(&messages)
		flags := adminFlags{queryFlags: queryFlags{key: key}, timeout: time.Minute}
		pause(key, "alice")
		pause(key+"/1", "bob, do not resume")

		must.Succeed(t, flags.resume(t.Context(), cmd, flags.operator(group, key)))
		want := "Ending the pause of " + key + `: by "alice", until it is resumed.`
		if got := messages.String(); !strings.Contains(got, want) || strings.Contains(got, "bob") {
			t.Errorf("for the balancing: got %q, want only %q", got, want)
		}

		flags.allShards = true
		must.Succeed(t, flags.resumeAllShards(t.Context(), cmd, flags.operator(group, key)))
		want = "Ending the pause of " + key + `/1: by "bob, do not resume", until it is resumed.`
		if got := messages.String(); !strings.Contains(got, want) {
			t.Errorf("for all shards: got %q, want %q", got, want)
		}
	})
}

func TestPauseOfAllShardsNamesEachPauseThatItReplaces(t *testing.T) {
	withAndWithoutClock(t, func(t *testing.T, group *election) {
		group.leadShards(0)
		group.term("a", contract.End{Reason: contract.ReasonStopped})
		key := group.self.Key
		_, err := group.Administer(t.Context(), key+"/1", contract.AdminRequest{Kind: contract.RequestPause, By: "bob, poison", For: time.Hour})
		must.Succeed(t, err)
		var messages strings.Builder
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetOut(io.Discard)
		cmd.SetErr(&messages)
		flags := adminFlags{queryFlags: queryFlags{key: key}, timeout: time.Minute, allShards: true}

		must.Succeed(t, flags.pauseAllShards(t.Context(), cmd, flags.operator(group, key), 4*time.Hour, true))

		want := "Your pause has replaced the pause of " + key + `/1 (by "bob, poison", until 2000-`
		if got := messages.String(); !strings.Contains(got, want) || strings.Count(got, "pause of") != 1 {
			t.Errorf("got %q, want only %q", got, want)
		}
	})
}
