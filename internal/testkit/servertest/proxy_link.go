package servertest

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// link is one connection through a Proxy.
type link struct {
	proxy          *Proxy
	client, server *net.TCPConn
	created        time.Time
	gap            atomic.Bool // a response was dropped
	silent         atomic.Bool // everything is dropped, in both directions
	once           sync.Once
	done           chan struct{} // closed by reset
}

// chunk is a piece of a byte stream in transit.
type chunk struct {
	bytes []byte
	sent  time.Time
}

// forward copies data in both directions until both sides have closed or the link is reset.
func (l *link) forward() {
	var wg sync.WaitGroup
	l.forwardOneWay(&wg, l.client, l.server, func(faults) bool { return false })
	l.forwardOneWay(&wg, l.server, l.client, l.dropsResponse)
	wg.Wait()
}

// dropsResponse reports whether a response must be dropped under the given faults.
func (l *link) dropsResponse(f faults) bool {
	if f.dropResponses {
		l.gap.Store(true)
	}
	if !l.gap.Load() {
		return false
	}
	// Proxy.Restore resets the links that have dropped a response, but it may have run just before
	// l.gap was set. In that case, reset the link here.
	if now, _ := l.proxy.currentFaults(); !now.dropResponses {
		l.reset()
	}
	return true
}

// forwardOneWay reads eagerly and delivers each chunk when it is due, so that a delay adds latency
// without limiting throughput.
func (l *link) forwardOneWay(wg *sync.WaitGroup, from, to *net.TCPConn, drop func(faults) bool) {
	chunks := make(chan chunk, 1024)
	wg.Go(func() { l.collect(from, chunks) })
	wg.Go(func() { l.deliver(chunks, to, drop) })
}

func (l *link) collect(from *net.TCPConn, chunks chan<- chunk) {
	defer close(chunks)
	buffer := make([]byte, 16<<10)
	for {
		n, err := from.Read(buffer)
		if n > 0 {
			select {
			case chunks <- chunk{bytes: append([]byte(nil), buffer[:n]...), sent: time.Now()}:
			case <-l.done:
				return
			}
		}
		if err != nil {
			return // the other side sees the close after all earlier data
		}
	}
}

func (l *link) deliver(chunks <-chan chunk, to *net.TCPConn, drop func(faults) bool) {
	for c := range chunks {
		f, ok := l.awaitDelivery(c.sent)
		if !ok {
			return
		}
		if l.silent.Load() || drop(f) {
			continue
		}
		if _, err := to.Write(c.bytes); err != nil {
			l.reset()
			return
		}
	}
	if f, ok := l.awaitDelivery(time.Now()); ok && !l.silent.Load() && !drop(f) {
		_ = to.CloseWrite()
	}
}

// awaitDelivery waits until data sent at the given time is due and returns the faults at that
// moment. It returns false if the link was reset.
func (l *link) awaitDelivery(sent time.Time) (faults, bool) {
	for {
		f, changed := l.proxy.currentFaults()
		var due <-chan time.Time
		if !f.held {
			wait := max(time.Until(sent.Add(f.delay)), time.Until(l.created.Add(f.connectDelay)))
			if wait <= 0 {
				return f, true
			}
			due = time.After(wait)
		}
		select {
		case <-changed:
		case <-due:
		case <-l.done:
			return f, false
		}
	}
}

// reset ends the link with a RST on both sides.
func (l *link) reset() {
	l.once.Do(func() {
		close(l.done)
		abort(l.client)
		abort(l.server)
	})
}

func abort(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}
