package rueidisstore

import (
	"context"
	"strings"

	"github.com/redis/rueidis"
)

// retryIfReadOnly is like retryIfClosed, but also reconnects and retries if a replica rejected the
// script. rueidis would otherwise stay with a demoted primary after its address has moved to the new
// one. A Cluster redirects its clients instead.
func (s *server) retryIfReadOnly(ctx context.Context, quit func() rueidis.Completed, send func() error) (err error) {
	for range maxAttempts {
		err = retryIfClosed(ctx, send)
		readOnly := err != nil && strings.HasPrefix(err.Error(), "READONLY")
		if !readOnly || s.client.Mode() == rueidis.ClientModeCluster {
			break
		}
		// rueidis cannot close a single connection, so QUIT asks the server to, which needs no
		// permission. The PING then fails in place of the next command, and makes rueidis discard the
		// connection.
		s.client.DoMulti(ctx, quit(), s.client.B().Ping().Build())
	}
	return err
}

// quitShared returns a QUIT for one of the shared connections. Any slot makes rueidis pick a random
// connection, as it does for a script, instead of always the first.
func (s *server) quitShared() rueidis.Completed {
	return s.client.B().Arbitrary("QUIT").Build().SetSlot("any")
}

// quitBlocking returns a QUIT for the most recently used connection of the blocking pool.
// ConnLifetime would not close that connection, because each use restarts its lifetime.
func (s *server) quitBlocking() rueidis.Completed {
	return s.client.B().Arbitrary("QUIT").Blocking()
}
