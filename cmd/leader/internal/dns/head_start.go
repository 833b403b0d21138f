package dns

import (
	"context"
	"net"
	"sync"
	"time"

	"example.com/leaderelection/internal/dialerr"
)

// headStart is the time in which only the first name server's answer is used, because a
// fallback such as a public server may have another address for the name.
//
// The time counts from the latest query, because a search list takes several queries in a row. Go's
// resolver dials for each of them as soon as it has the previous response, so the head start lasts
// as long as the server keeps responding.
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

// remaining returns the rest of the head start, which is not positive if it is over. The head start
// ends shortly before the deadline of ctx, because a server that is too slow for that deadline
// would otherwise fail every lookup.
func (h *headStart) remaining(ctx context.Context) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	rest := time.Until(h.end)
	if deadline, ok := ctx.Deadline(); ok {
		return min(rest, time.Until(deadline)-repeatAfter)
	}
	return rest
}
