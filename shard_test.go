package leaderelection_test

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/memstore"
)

func TestFrozenInstanceLogsOneWarningForAllItsShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logged := map[string]bool{}
		group := hooks.Group{
			InOutage: func() bool { return true },
			IsNews:   func(topic string) bool { defer func() { logged[topic] = true }(); return !logged[topic] },
		}
		for _, want := range []int{1, 0} {
			c := newCandidate(t, memstore.New(), "a")
			c.SetGroup(group)
			c.lead(t, untilCanceled).mustLead(t)
			c.clocks.Jump(2*ttl, 2*ttl)
			advance(heartbeat)
			mustCount(t, want, "warnings", c.logs.containing(slog.LevelWarn, "term ended"))
		}
	})
}
