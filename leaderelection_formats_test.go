package leaderelection_test

import (
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/formats"
)

func TestStoredFormats(t *testing.T) {
	t.Parallel()
	at := func(second int) time.Time { return time.Date(2026, 12, 20, 8, 0, second, 123456000, time.UTC) }
	leader := leaderelection.LeaderInfo{InstanceID: "leader", Hostname: "leaders-host", StartedAt: at(0), LastHeartbeat: at(3), Term: 1797753600123456}
	addressed, named := leader, leader
	named.Program = "billing v1.4.2"
	addressed.Address = "http://leader:8080"
	formats.Values(t, map[string]any{"leader-info": leader, "leader-info-address": addressed, "leader-info-program": named})
}
