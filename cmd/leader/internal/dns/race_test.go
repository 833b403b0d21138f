package dns

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const never = time.Hour

var errNotFound = &net.DNSError{Err: "no such host", IsNotFound: true}

// A fakeServer responds to each query after the next of its delays, of which the last repeats.
type fakeServer struct {
	delays  []time.Duration
	err     error
	queries atomic.Int64
}

func respondsAfter(delays ...time.Duration) *fakeServer { return &fakeServer{delays: delays} }

// lookUp runs a race in which each attempt queries the first server that its resolver can dial. It
// stands in for Go's resolver, whose list of servers a test cannot set. The winner then takes a
// second to connect.
func lookUp(r *Resolver, servers ...*fakeServer) (connections int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	r.DialServer = func(context.Context, string, string) (net.Conn, error) { return new(net.UDPConn), nil }
	var connecting atomic.Int64
	defer synctest.Wait()
	return race(ctx, r, "store", func(ctx context.Context, resolver *net.Resolver, claim func() error) (int64, error) {
		for i, server := range servers {
			if _, err := resolver.Dial(ctx, "udp", string(rune('a'+i))); err != nil {
				continue
			}
			query := min(int(server.queries.Add(1)), len(server.delays))
			select {
			case <-ctx.Done():
				return 0, ctx.Err()
			case <-time.After(server.delays[query-1]):
			}
			if server.err != nil {
				return 0, server.err
			}
			if err := claim(); err != nil {
				return 0, err
			}
			connecting.Add(1)
			time.Sleep(time.Second)
			return connecting.Load(), nil
		}
		return 0, errOtherServer
	})
}

func TestFirstAnswerWins(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		servers []*fakeServer
		lookup  time.Duration
		queries int64 // to the first server
	}{
		"healthy":             {servers: []*fakeServer{respondsAfter(0)}, queries: 1},
		"one lost query":      {servers: []*fakeServer{respondsAfter(never, 0)}, lookup: 250 * ms, queries: 2},
		"two lost queries":    {servers: []*fakeServer{respondsAfter(never, never, 0)}, lookup: 500 * ms, queries: 3},
		"slow server":         {servers: []*fakeServer{respondsAfter(1900 * ms)}, lookup: 1900 * ms, queries: 5},
		"silent first server": {servers: []*fakeServer{respondsAfter(never), respondsAfter(0)}, lookup: 500 * ms, queries: 3},
		"two silent servers": {
			servers: []*fakeServer{respondsAfter(never), respondsAfter(never), respondsAfter(0)}, lookup: 500 * ms, queries: 3,
		},
		"first server is preferred despite a lost query": {
			servers: []*fakeServer{respondsAfter(never, 100*ms), respondsAfter(0)}, lookup: 350 * ms, queries: 2,
		},
		"second server lacks the name": {
			servers: []*fakeServer{respondsAfter(600 * ms), {delays: []time.Duration{0}, err: errNotFound}}, lookup: 600 * ms, queries: 3,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				connections, err := lookUp(new(Resolver), test.servers...)
				if lookup := time.Since(start) - time.Second; err != nil || connections != 1 || lookup != test.lookup {
					t.Errorf("got %d connections and error %v after %v, want one after %v", connections, err, lookup, test.lookup)
				}
				if got := test.servers[0].queries.Load(); got != test.queries {
					t.Errorf("the first server got %d queries, want %d", got, test.queries)
				}
			})
		})
	}
}

func TestOutageFailsLookupsAndIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var warnings atomic.Int64
		r := &Resolver{Warn: func(string, error) { warnings.Add(1) }}
		refused := &net.DNSError{Err: "connection refused"}
		for i, step := range []struct {
			server   *fakeServer
			err      error
			failing  bool
			warnings int64
		}{
			{server: respondsAfter(never, 0)},
			{server: respondsAfter(never), err: context.DeadlineExceeded, failing: true, warnings: 1},
			{server: respondsAfter(0), warnings: 1},
			{server: &fakeServer{delays: []time.Duration{0}, err: refused}, err: refused, failing: true, warnings: 2},
			{server: &fakeServer{delays: []time.Duration{0}, err: errNotFound}, err: errNotFound, warnings: 2},
		} {
			_, err := lookUp(r, step.server)
			failing := slices.Contains(r.Failing(), "store")
			if !errors.Is(err, step.err) || failing != step.failing || warnings.Load() != step.warnings {
				t.Errorf("step %d: got error %v, failing %v and %d warnings, want %+v", i, err, failing, warnings.Load(), step)
			}
			time.Sleep(time.Minute)
		}
	})
}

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
