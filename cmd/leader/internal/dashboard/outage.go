package dashboard

import (
	"context"
	"time"
)

// now returns the current time by the store's clock. The caller must hold h.mu.
func (h *hub) now() time.Time { return time.Now().Add(h.skew).UTC() }

// probe keeps h.read recent for as long as the store responds, so that a page can tell a frozen
// store from a quiet one long before any request times out. It runs until ctx is canceled.
func (h *hub) probe(ctx context.Context) {
	for ctx.Err() == nil {
		h.mu.Lock()
		if ctx.Err() == nil {
			h.pollAny()
		}
		h.mu.Unlock()
		sleep(ctx, pollInterval)
	}
}

// pollAny polls an arbitrary election, so that one failed server of a cluster does not look like an
// outage of the whole store. The caller must hold h.mu.
func (h *hub) pollAny() {
	for _, e := range h.elections {
		if e.last.Error == "" {
			e.pollFirst()
			return
		}
	}
	// No election has data that could become stale, so only a scan can find an outage.
	if h.scanned && !h.scanFailed {
		h.read = h.now()
	}
}
