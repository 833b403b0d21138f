package dns

import (
	"cmp"
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// searching returns an attempt that walks a search list, and returns the name server that it used.
// The first server responds for each domain after that domain's delay, and the second takes
// the time fallback for all of them.
func searching(delays []time.Duration, fallback time.Duration) attempt[string] {
	return func(ctx context.Context, resolver *net.Resolver, claim func() error) (string, error) {
		for _, delay := range delays {
			if _, err := resolver.Dial(ctx, "udp", "first"); err != nil {
				if _, err := resolver.Dial(ctx, "udp", "second"); err != nil {
					return "", err
				}
				time.Sleep(fallback)
				return "second", claim()
			}
			select {
			case <-ctx.Done():
				return "", ctx.Err()
			case <-time.After(delay):
			}
		}
		return "first", claim()
	}
}

func TestHeadStartCoversTheSearchList(t *testing.T) {
	const ms = time.Millisecond
	fiveTimes := func(delay time.Duration) []time.Duration { return slices.Repeat([]time.Duration{delay}, 5) }
	for name, test := range map[string]struct {
		delays   []time.Duration
		fallback time.Duration
		timeout  time.Duration
		server   string
		lookup   time.Duration
	}{
		"distant server":               {delays: fiveTimes(130 * ms), server: "first", lookup: 650 * ms},
		"very distant server":          {delays: fiveTimes(450 * ms), server: "first", lookup: 2250 * ms},
		"silent server":                {delays: fiveTimes(never), server: "second", lookup: 500 * ms},
		"silent for the last domain":   {delays: []time.Duration{10 * ms, 10 * ms, never}, server: "second", lookup: 520 * ms},
		"too slow for the deadline":    {delays: fiveTimes(300 * ms), timeout: time.Second, server: "second", lookup: 750 * ms},
		"with a distant second server": {delays: fiveTimes(300 * ms), fallback: 300 * ms, timeout: time.Second, server: "second", lookup: 800 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(test.timeout, 5*time.Second))
				defer cancel()
				r := &Resolver{DialServer: func(context.Context, string, string) (net.Conn, error) { return new(net.UDPConn), nil }}
				start := time.Now()
				server, err := race(ctx, r, "store", searching(test.delays, test.fallback))
				defer time.Sleep(test.fallback) // lets the other attempts return
				if lookup := time.Since(start); err != nil || server != test.server || lookup != test.lookup {
					t.Errorf("got server %q and error %v after %v, want %q after %v", server, err, lookup, test.server, test.lookup)
				}
			})
		})
	}
}
