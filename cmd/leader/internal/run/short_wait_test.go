//go:build unix

package run

import (
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

func TestWhyNotElected(t *testing.T) {
	const (
		ttl    = 10 * time.Second
		advice = "This store has no clock, so each new process must wait 10s before it can take the lease: use --wait 15s, of which 5s is time to connect"
	)
	now := time.Now()
	held := func(renewed time.Time) contract.State {
		return contract.State{Verdict: contract.Held, TTL: ttl, Now: now, Leader: &contract.Leader{InstanceID: "a", LastHeartbeat: renewed}}
	}
	paused := held(now)
	paused.Pause = &contract.Pause{By: "alice"}
	for name, test := range map[string]struct {
		state    contract.State
		hasClock bool
		wait     time.Duration
		want     string
	}{
		"a quarantine": {
			state: contract.State{Verdict: contract.Quarantined, TTL: ttl},
			wait:  ttl,
			want:  "the election is new or has lost data. " + advice,
		},
		"an abandoned lease": {
			state: held(now.Add(-time.Hour)),
			wait:  ttl,
			want:  "a last renewed its lease 1h00m ago, and has probably exited. " + advice,
		},
		"a recent renewal":           {state: held(now), wait: ttl, want: "a is the leader, unless it has crashed. " + advice},
		"another program's Lease":    {state: held(time.Time{}), wait: ttl, want: "a is the leader, unless it has crashed. " + advice},
		"a leader with a slow clock": {state: held(now.Add(-time.Hour)), wait: time.Minute, want: "a is the leader"},
		"a leader during a pause":    {state: paused, wait: ttl, want: "a is the leader"},
		"a store with a clock":       {state: held(now), hasClock: true, wait: ttl, want: "a is the leader"},
	} {
		limit := &waitLimit{wait: test.wait, isClockless: !test.hasClock}
		bid := leaderelection.Event{Kind: leaderelection.Refused, State: test.state}
		if test.state.Leader != nil {
			bid.Leader = test.state.Leader.InstanceID
		}
		for _, remaining := range []time.Duration{ttl - time.Millisecond, time.Second} {
			bid.State.Remaining = remaining
			limit.Observe(bid)
		}
		if got := limit.whyNotElected(); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
