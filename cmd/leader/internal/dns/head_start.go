package dns

import (
	"context"
	"net"
	"sync"
	"time"

	"example.com/leaderelection/internal/dialerr"
)

// headStart is the time at the start of a lookup during which only the first name server's answer
// is accepted. Answers from the other name servers must wait, because a fallback such as a public
// server may have a different address for the name.
//
// The head start counts from the latest query, because a lookup with several search domains takes
// several queries in a row. Go's resolver dials for each query as soon as it has the response to
// the previous query, so the head start lasts as long as the first name server keeps responding.
type headStart struct {
	mu  sync.Mutex
	end time.Time
}

// extending wraps dial so that the head start lasts for at least perQuery after each call.
func (h *headStart) extending(dial dialerr.Dial, perQuery time.Duration) dialerr.Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		h.mu.Lock()
		if end := time.Now().Add(perQuery); end.After(h.end) {
			h.end = end
		}
		h.mu.Unlock()
		return dial(ctx, network, address)
	}
}

// wait blocks until the head start is over or ctx is canceled.
func (h *headStart) wait(ctx context.Context) {
	for rest := h.remaining(ctx); rest > 0; rest = h.remaining(ctx) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(rest):
		}
	}
}

// remaining returns the rest of the head start, which is zero or negative if it is over. The head
// start ends shortly before the deadline of ctx at the latest, so that another server's answer can
// still be used. Otherwise a first server that is too slow for that deadline would make every
// lookup fail.
func (h *headStart) remaining(ctx context.Context) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	rest := time.Until(h.end)
	if deadline, ok := ctx.Deadline(); ok {
		return min(rest, time.Until(deadline)-repeatAfter)
	}
	return rest
}
