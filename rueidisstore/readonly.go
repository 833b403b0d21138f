package rueidisstore

import (
	"context"
	"strings"

	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/rueidis"
)

// isDemoted reports whether a replica rejected the script. rueidis stays with a demoted primary
// even after its address has moved to the new one. A Cluster redirects its clients instead.
func (s *server) isDemoted(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "READONLY") && s.client.Mode() != rueidis.ClientModeCluster
}

// evalAfterDemotion resends a script that was rejected on a shared connection. Closing a shared
// connection interrupts the program's commands and subscriptions, so that waits until the blocking
// pool has shown that the address leads to a primary.
func (s *server) evalAfterDemotion(ctx context.Context, e redisregister.Eval) (reply any, err error) {
	err = s.retryIfDemoted(ctx, func() error {
		reply, err = replyOf(s.client.Do(ctx, script(s.client, e).Blocking()))
		return err
	})
	if err == nil {
		// Any slot makes rueidis pick a random connection, as for a script, instead of the first.
		s.disconnect(ctx, s.client.B().Arbitrary("QUIT").Build().SetSlot("any"))
	}
	return reply, err
}

// retryIfDemoted is like retryIfClosed, but also closes a connection to a replica and retries once.
// send must use the blocking pool, which hands out its most recently used connection. ConnLifetime
// would not close that connection, because each use restarts its lifetime.
func (s *server) retryIfDemoted(ctx context.Context, send func() error) (err error) {
	for range 2 {
		err = retryIfClosed(ctx, send)
		if !s.isDemoted(err) {
			break
		}
		s.disconnect(ctx, s.client.B().Arbitrary("QUIT").Blocking())
	}
	return err
}

// disconnect sends quit, because rueidis cannot close a single connection. QUIT needs no permission.
// The PING then fails in place of the next command, and makes rueidis discard the connection.
func (s *server) disconnect(ctx context.Context, quit rueidis.Completed) {
	s.client.DoMulti(ctx, quit, s.client.B().Ping().Build())
}
