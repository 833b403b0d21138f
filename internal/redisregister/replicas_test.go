package redisregister

import (
	"cmp"
	"testing"
	"testing/synctest"
	"time"
)

func TestF14OnlyTheWaitBeforeTheScriptExcusesSilence(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		before, after, step time.Duration
		server              string
		lags                []time.Duration
		wantResponsive      int
	}{
		"a busy primary":             {before: 2 * s, lags: []time.Duration{4 * s}, wantResponsive: 1},
		"silent before the request":  {before: 2 * s, lags: []time.Duration{5 * s}},
		"beside a dead replica":      {before: 2 * s, lags: []time.Duration{30 * s, 4 * s}, wantResponsive: 1},
		"a late response":            {after: 2 * s, lags: []time.Duration{3 * s}},
		"a clock that jumps forward": {before: s, after: s, step: time.Minute, lags: []time.Duration{3 * s}},
		"a clock that jumps back":    {before: 2 * s, step: -time.Minute, lags: []time.Duration{3 * s}},
		"another server's clock":     {after: 2 * s, step: s, server: "b", lags: []time.Duration{3 * s}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var meter waitMeter
			serverClock := func() time.Time { return time.Now().Add(time.Hour) }
			meter.measure("a", time.Now(), serverClock())
			time.Sleep(time.Minute)

			sent := time.Now()
			time.Sleep(c.before)
			clock := serverClock().Add(c.step)
			time.Sleep(c.after)
			waited := meter.measure(cmp.Or(c.server, "a"), sent, clock)
			if got := (replication{lags: c.lags}).report(waited).responsive; got != c.wantResponsive {
				t.Errorf("%s: got %d responsive replicas, want %d", name, got, c.wantResponsive)
			}
		})
	}
}
