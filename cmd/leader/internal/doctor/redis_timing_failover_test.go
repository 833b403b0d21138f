package doctor

import (
	"testing"
	"time"

	"example.com/leaderelection"
)

func TestFailoverIsNotedOnlyIfItCanOutlastTheLease(t *testing.T) {
	sentinel := sentinelFailoverTime(30 * time.Second)
	cluster := clusterFailoverTime(15 * time.Second)
	for name, test := range map[string]struct {
		failover  time.Duration
		ttl       time.Duration
		heartbeat time.Duration
		wantNote  bool
	}{
		"Sentinel, the default lease":  {failover: sentinel, ttl: 10 * time.Second, wantNote: true},
		"Sentinel, enough only for Go": {failover: sentinel, ttl: 40 * time.Second, wantNote: true},
		"Sentinel, a long lease":       {failover: sentinel, ttl: time.Minute},
		"Sentinel, a long heartbeat":   {failover: sentinel, ttl: time.Minute, heartbeat: 20 * time.Second, wantNote: true},
		"Sentinel, a short timeout":    {failover: sentinelFailoverTime(time.Second), ttl: 10 * time.Second},
		"Cluster, twice the timeout":   {failover: cluster, ttl: 30 * time.Second, wantNote: true},
		"Cluster, a long lease":        {failover: cluster, ttl: 40 * time.Second},
		"Cluster, a short timeout":     {failover: clusterFailoverTime(2 * time.Second), ttl: 10 * time.Second},
	} {
		config := leaderelection.Config{LockTTL: test.ttl, HeartbeatInterval: test.heartbeat}
		if err := config.Validate(); err != nil {
			t.Fatal(err)
		}
		server := redisTarget{target: &target{Config: config}}
		var r Result
		server.noteFailoverTime(&r, "the timeout", 0, test.failover)
		if hasNote := r.Found != ""; hasNote != test.wantNote {
			t.Errorf("%s: got %q, want a note = %t", name, r.Found, test.wantNote)
		}
	}
}
