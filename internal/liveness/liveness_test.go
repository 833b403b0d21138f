package liveness

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

func TestIsAlive(t *testing.T) {
	const ttl = 10 * time.Second
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	old := now.Add(-time.Hour)
	for name, test := range map[string]struct {
		heartbeats []time.Time // in consecutive responses
		want       bool        // for the last response
	}{
		"unknown":             {heartbeats: []time.Time{{}}, want: true},
		"recent":              {heartbeats: []time.Time{now.Add(-ttl)}, want: true},
		"old":                 {heartbeats: []time.Time{old, old}, want: false},
		"far in the future":   {heartbeats: []time.Time{now.Add(time.Hour)}, want: false},
		"old, but then newer": {heartbeats: []time.Time{old, old.Add(time.Second)}, want: true},
	} {
		var tracker Tracker
		var got bool
		for _, heartbeat := range test.heartbeats {
			got = tracker.IsAlive(contract.State{Now: now, TTL: ttl, Leader: &contract.Leader{LastHeartbeat: heartbeat}})
		}
		if got != test.want {
			t.Errorf("%s: IsAlive = %t, want %t", name, got, test.want)
		}
	}
}
