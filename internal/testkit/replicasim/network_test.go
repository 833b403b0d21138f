package replicasim

import (
	"context"
	"errors"
	"os"
	"time"
)

const zones = 3

// A host is the place of a process in the network.
type host struct {
	name     string
	zone     int
	offUntil time.Duration // until then, all of its packets are lost
}

// A process is a server or a sentinel.
type process struct {
	host
	addr         string
	runID        string
	phase        int // the tick within each second at which it does its periodic work
	isDown       bool
	isRetired    bool // it was removed, and is not expected to return
	stalledUntil time.Duration
	session      int // changes whenever the process closes its clients' connections
}

// blockedUntil returns the time from which packets pass between two hosts again.
func (r *run) blockedUntil(a, b *host) time.Duration {
	return max(a.offUntil, b.offUntil, r.cutUntil[a.zone][b.zone])
}

func (r *run) canReach(a, b *host) bool { return r.blockedUntil(a, b) <= r.now }

func (r *run) isRunning(p *process) bool { return !p.isDown && p.stalledUntil <= r.now }

// respondsTo reports whether p would answer a request from the given host at once.
func (r *run) respondsTo(from *host, p *process) bool {
	return r.isRunning(p) && r.canReach(from, &p.host)
}

// isolate cuts a zone off from the others, and returns for how long.
func (r *run) isolate(zone int, lasts time.Duration) time.Duration {
	r.logf("zone %d is cut off for %v", zone, lasts)
	r.recordPartition()
	for other := range zones {
		if other != zone {
			until := max(r.cutUntil[zone][other], r.now+lasts)
			r.cutUntil[zone][other] = until
			r.cutUntil[other][zone] = until
		}
	}
	return lasts
}

func (r *run) isPartitioned() bool {
	return max(r.cutUntil[0][1], r.cutUntil[0][2], r.cutUntil[1][2]) > r.now
}

var (
	errRefused = errors.New("connection refused")
	errClosed  = errors.New("connection reset by peer")
)

// An exchange is one request and its response.
type exchange struct {
	from    *host
	to      *process
	subject string // distinguishes the requests that a host sends in the same instant
	timeout time.Duration

	// execute runs with the lock held. It can hold the response back.
	execute func(sent time.Duration) (reply any, delay time.Duration, err error)
}

// exchange waits for as long as the network or the process makes the request wait. Each request has its
// own latency, so that no two responses arrive in the same instant, and the run is reproducible.
func (r *run) exchange(ctx context.Context, x exchange) (any, error) {
	sent := r.clock()
	latency := 200*time.Microsecond + r.noise(800*time.Microsecond, sent, x.from.name, x.to.name, x.subject)
	deadline := sent + latency + x.timeout
	time.Sleep(latency)
	for {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		r.lock()
		until := max(r.blockedUntil(x.from, &x.to.host), x.to.stalledUntil)
		if until <= r.now {
			break
		}
		r.unlock()
		if err := r.sleepUntil(ctx, until+latency, deadline); err != nil {
			return nil, err
		}
	}
	if x.to.isDown {
		r.unlock()
		return nil, errRefused
	}
	reply, delay, err := x.execute(sent)
	r.unlock()
	if delay > 0 {
		if err := r.sleepUntil(ctx, r.clock()+delay, deadline); err != nil {
			return nil, err
		}
	}
	return reply, err
}

func (r *run) sleepUntil(ctx context.Context, until, deadline time.Duration) error {
	timer := time.NewTimer(min(until, deadline) - r.clock())
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
	}
	if until > deadline {
		return os.ErrDeadlineExceeded
	}
	return nil
}
