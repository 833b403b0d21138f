package postgresstore

import (
	"context"
	"errors"
)

var errQueueFull = errors.New("the server's NOTIFY queue is full; " +
	"end the session that has stopped reading notifications (see PostgreSQL's log)")

// handleFullQueue is called when PostgreSQL has rejected a notification because its queue is full.
// The candidates then count as polling, so that a lease stays reserved until a successor's next
// poll. The listener reconnects, because its test notification detects when the queue has room.
func (l *listener) handleFullQueue(ctx context.Context) {
	l.mu.Lock()
	// Only a working connection resets the warning, so keep one about the connection itself.
	if len(l.watches) > 0 && l.warning == "" {
		l.warning = unavailablePrefix + errQueueFull.Error()
	}
	if l.active {
		l.reconnect(errQueueFull)
	}
	l.mu.Unlock()
	_, _ = l.db.ExecContext(ctx, trimQueue) // on failure, the next rejection tries again
}
