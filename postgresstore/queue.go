package postgresstore

import (
	"context"
	"errors"
)

var errQueueFull = errors.New("the server's NOTIFY queue is full; " +
	"end the session that has stopped reading notifications (see PostgreSQL's log)")

// handleFullQueue is called when PostgreSQL has rejected a notification because its queue is full.
// It sets the listener's warning, which marks this process's candidates as polling (see IsPolling).
// If such a candidate is the preferred next leader, a free lease is then kept for it until its next
// poll. handleFullQueue also makes the listener reconnect, because each new connection sends a test
// notification, whose arrival shows that the queue has room again.
func (l *listener) handleFullQueue(ctx context.Context) {
	l.mu.Lock()
	// Don't overwrite an existing warning. It may describe a problem with the connection itself,
	// and must stay until a new connection works.
	if len(l.watches) > 0 && l.warning == "" {
		l.warning = unavailablePrefix + errQueueFull.Error()
	}
	if l.active {
		l.reconnect(errQueueFull)
	}
	l.mu.Unlock()
	_, _ = l.db.ExecContext(ctx, trimQueue) // on failure, the next rejection tries again
}
