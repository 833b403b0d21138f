package servertest

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// Proxy is a TCP proxy that injects network faults between a client and a server. It starts without
// faults. Its methods are safe for concurrent use.
type Proxy struct {
	listener net.Listener
	running  sync.WaitGroup

	mu      sync.Mutex
	turns   []string          // the targets of new connections, starting with the next
	targets map[string]string // by the client's IP address; see RedirectFrom
	faults  faults
	changed chan struct{} // closed when the faults change
	links   map[*link]struct{}
}

// faults describes the network faults that a Proxy currently injects.
type faults struct {
	held          bool          // data is buffered instead of delivered
	dropResponses bool          // responses are dropped
	cut           bool          // connections are reset
	delay         time.Duration // in each direction
	connectDelay  time.Duration // delay before the first data on a new connection
}

// NewProxy starts a proxy on a free loopback port. It is closed when the test ends.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("start a proxy: %v", err)
	}
	p := &Proxy{
		turns:    []string{target},
		targets:  map[string]string{},
		listener: listener,
		changed:  make(chan struct{}),
		links:    map[*link]struct{}{},
	}
	p.running.Go(p.accept)
	t.Cleanup(p.Close)
	return p
}

// Addr returns the host:port that clients connect to.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// BlackHole simulates total packet loss: connections stay open and new ones are accepted, but no
// data arrives in either direction. Because TCP retransmits, all data is delivered after Restore,
// including requests that clients have abandoned.
func (p *Proxy) BlackHole() { p.change(func(f *faults) { *f = faults{held: true, delay: f.delay} }) }

// DropResponses delivers requests but drops their responses.
func (p *Proxy) DropResponses() {
	p.change(func(f *faults) { *f = faults{dropResponses: true, delay: f.delay} })
}

// Redirect sends new connections to another target, as when a DNS name moves. Open connections stay.
func (p *Proxy) Redirect(target string) { p.Balance(target) }

// Balance sends new connections to each of the targets in turn, starting with the first.
func (p *Proxy) Balance(targets ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.turns = targets
}

// RedirectFrom is like Redirect, but only for clients that connect from the given IP address.
func (p *Proxy) RedirectFrom(ip, target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.targets[ip] = target
}

// SilenceOpen makes the open connections drop everything from now on, as when a firewall forgets
// them. New connections work.
func (p *Proxy) SilenceOpen() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.silent.Store(true)
	}
}

// Delay adds a latency of d in each direction. Zero removes the latency.
func (p *Proxy) Delay(d time.Duration) { p.change(func(f *faults) { f.delay = d }) }

// DelayConnections delays the first data on each connection by d, like a server that is busy or
// uses external authentication.
func (p *Proxy) DelayConnections(d time.Duration) {
	p.change(func(f *faults) { f.connectDelay = d })
}

// Cut resets all open connections and immediately resets new ones. The port stays open so that no
// other process can take it before Restore.
func (p *Proxy) Cut() {
	p.change(func(f *faults) { *f = faults{cut: true} })
	p.reset(func(*link) bool { return true })
}

// Restore removes all faults and delivers the held data. A connection that lost responses is reset,
// because TCP never delivers data after a gap.
func (p *Proxy) Restore() {
	p.change(func(f *faults) { *f = faults{} })
	p.reset(func(l *link) bool { return l.gap.Load() })
}

// Close stops the proxy and waits for its goroutines to exit.
func (p *Proxy) Close() {
	_ = p.listener.Close()
	p.Cut()
	p.running.Wait()
}

func (p *Proxy) change(change func(*faults)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.faults)
	close(p.changed)
	p.changed = make(chan struct{})
}

// currentFaults returns the current faults and a channel that is closed when they change.
func (p *Proxy) currentFaults() (faults, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults, p.changed
}

func (p *Proxy) reset(which func(*link) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		if which(l) {
			l.reset()
		}
	}
}

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.running.Go(func() { p.connect(client.(*net.TCPConn)) })
	}
}

// connect serves one client connection until it is closed.
func (p *Proxy) connect(client *net.TCPConn) {
	ip, _, _ := net.SplitHostPort(client.RemoteAddr().String())
	p.mu.Lock()
	target := cmp.Or(p.targets[ip], p.turns[0])
	p.turns = slices.Concat(p.turns[1:], p.turns[:1])
	p.mu.Unlock()
	conn, err := net.DialTimeout("tcp", target, startTimeout)
	if err != nil {
		abort(client)
		return
	}
	l := &link{proxy: p, client: client, server: conn.(*net.TCPConn), created: time.Now(), done: make(chan struct{})}
	if p.add(l) {
		l.forward()
		p.remove(l)
	}
	l.reset()
}

func (p *Proxy) add(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.faults.cut {
		return false
	}
	p.links[l] = struct{}{}
	return true
}

func (p *Proxy) remove(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.links, l)
}
