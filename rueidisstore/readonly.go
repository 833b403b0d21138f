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

// evalAfterDemotion resends a script that a replica has rejected on one of the connections that
// rueidis shares among all commands. It uses a connection from rueidis's separate pool for blocking
// commands. Only if that succeeds, which shows that the address leads to a primary, does it close a
// shared connection, because closing one interrupts the program's commands and subscriptions.
func (s *server) evalAfterDemotion(ctx context.Context, e redisregister.Eval) (reply any, err error) {
	err = s.retryIfDemoted(ctx, func() error {
		reply, err = replyOf(s.client.Do(ctx, script(s.client, e).Blocking()))
		return err
	})
	if err == nil {
		// rueidis sends a command without a Cluster hash slot on its first shared connection, even
		// outside a Cluster. With any hash slot, rueidis picks a random connection, as it does for
		// a script.
		s.disconnect(ctx, s.client.B().Arbitrary("QUIT").Build().SetSlot("any"))
	}
	return reply, err
}

// retryIfDemoted calls send, and repeats it if its connection was already closed (see
// retryIfClosed). If send reaches a replica, retryIfDemoted closes that connection and retries
// once. send must use rueidis's pool for blocking commands. That pool hands out its most recently
// used connection, so the QUIT reaches the connection that send has just used. The ConnLifetime
// option would not close that connection, because each use restarts its lifetime.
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

// disconnect makes Redis close a connection by sending the given QUIT command, because rueidis has
// no way to close a single connection. QUIT needs no permission. The PING that follows fails on the
// closed connection, which makes rueidis discard it. Without the PING, the next real command would
// fail instead.
func (s *server) disconnect(ctx context.Context, quit rueidis.Completed) {
	s.client.DoMulti(ctx, quit, s.client.B().Ping().Build())
}
