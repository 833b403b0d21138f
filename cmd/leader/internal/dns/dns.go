// Package dns looks up a store's host names, and repeats a slow lookup.
//
// After one lost packet, the system's resolver waits five seconds, which is all the time that a
// renewal has by default.
//
// If a lookup fails, the package never falls back on an address from an earlier lookup, so a
// complete DNS outage can cost the leader its term. That is deliberate. A partition can cut the
// leader off from DNS while it still reaches the store's old primary. If the leader kept renewing
// its lease there, even for one more TTL, the new primary would elect a second leader.
package dns

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"example.com/leaderelection/internal/dialerr"
)

// Resolver looks up host names, and remembers for which of them DNS is failing. The zero value is
// ready to use, and it is safe for concurrent use.
type Resolver struct {
	// Warn is called when DNS fails, at most once a minute and on a separate goroutine. It can be nil.
	Warn func(host string, err error)

	// DialServer replaces the connections to the name servers in tests.
	DialServer dialerr.Dial

	mu      sync.Mutex
	failing map[string]struct{}
	warned  time.Time
}

// LookupHost is like [net.Resolver.LookupHost].
func (r *Resolver) LookupHost(ctx context.Context, host string) ([]string, error) {
	return race(ctx, r, host, func(ctx context.Context, resolver *net.Resolver, claim func() error) ([]string, error) {
		// Use LookupIPAddr, because net.Resolver.LookupHost can keep running after ctx is canceled.
		found, err := resolver.LookupIPAddr(ctx, host)
		if err != nil {
			return nil, err
		}
		addresses := make([]string, len(found))
		for i, address := range found {
			addresses[i] = address.String()
		}
		return addresses, claim()
	})
}

// Dialer returns a function that connects with the given settings, except for their Resolver and
// control functions. It repeats only the lookup, not a slow connection attempt.
func (r *Resolver) Dialer(settings net.Dialer) dialerr.Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil || net.ParseIP(host) != nil { // a Unix socket or an IP address
			return settings.DialContext(ctx, network, address)
		}
		return race(ctx, r, host, func(ctx context.Context, resolver *net.Resolver, claim func() error) (net.Conn, error) {
			// race runs several lookups at once, and only the first to call claim may connect.
			// ControlContext calls claim, because it runs between the lookup and the connection
			// attempt. Dialing the result of LookupHost instead would lose the dialer's fallback
			// between the addresses of a host.
			dialer := settings
			dialer.Resolver = resolver
			dialer.ControlContext = func(context.Context, string, string, syscall.RawConn) error { return claim() }
			return dialer.DialContext(ctx, network, address)
		})
	}
}

// Failing returns the sorted host names whose latest lookup has failed or is taking too long. It
// lets callers explain a store error, because a store's client often reports a DNS failure only as
// a timeout. An answer that a name does not exist does not count as a failure.
func (r *Resolver) Failing() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.failing))
}

// dialServer connects to a name server.
func (r *Resolver) dialServer(ctx context.Context, network, address string) (net.Conn, error) {
	if r.DialServer != nil {
		return r.DialServer(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// record records the outcome of a lookup.
func (r *Resolver) record(host string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if lookup, ok := errors.AsType[*net.DNSError](err); !ok || lookup.IsNotFound {
		delete(r.failing, host)
		return
	}
	if r.failing == nil {
		r.failing = make(map[string]struct{})
	}
	r.failing[host] = struct{}{}
	if r.Warn != nil && time.Since(r.warned) >= time.Minute {
		r.warned = time.Now()
		go r.Warn(host, err) // a slow log must not delay a renewal
	}
}
