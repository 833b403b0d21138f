package report

import (
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

func TestShardIsFailingUntilItsLeaderPassesProbation(t *testing.T) {
	now := time.Unix(1e9, 0)
	for _, test := range []struct {
		reason string
		led    time.Duration // how long the current leader has led; 0 if there is no leader
		want   bool
	}{
		{contract.ReasonFailed, 0, true}, {contract.ReasonFailed, time.Second, true}, {contract.ReasonStuck, time.Second, true},
		{contract.ReasonFailed, 179 * time.Second, true}, {contract.ReasonFailed, 3 * time.Minute, false},
		{contract.ReasonSteppedDown, time.Second, false},
	} {
		found := contract.Inspection{
			State: contract.State{Now: now, TTL: 30 * time.Second, Sharded: &contract.Sharded{Sharding: contract.Sharding{Of: "ingest", Shards: 3}}},
			Terms: []contract.TermRecord{{}, {Ended: now.Add(-time.Hour), End: contract.End{Reason: test.reason}}},
		}
		if test.led > 0 {
			found.Leader = &contract.Leader{StartedAt: now.Add(-test.led)}
		}
		if StatusOf("ingest/0", found).Failing != test.want {
			t.Errorf("last term %s, led for %v: got Failing = %v, want %v", test.reason, test.led, !test.want, test.want)
		}
	}
}
