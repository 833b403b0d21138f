package rueidisstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"example.com/leaderelection/internal/dialerr"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/rueidis"
)

// server implements [redisregister.Server] with a rueidis client.
type server struct {
	client rueidis.Client
}

// Check implements [redisregister.Server]. It only rejects a nil client, because a rueidis client
// does not expose its options.
func (s *server) Check() error {
	if s.client == nil {
		return errors.New("rueidisstore: New needs a client, such as rueidis.NewClient(options)")
	}
	return nil
}

// Eval implements [redisregister.Server]. It never returns ErrStoreStalled, because rueidis ends
// every call when its context is done.
func (s *server) Eval(ctx context.Context, e redisregister.Eval) (reply any, err error) {
	err = retryIfClosed(ctx, func() error {
		reply, err = replyOf(s.client.Do(ctx, script(s.client, e).Build()))
		return err
	})
	if s.isDemoted(err) {
		reply, err = s.evalAfterDemotion(ctx, e)
	}
	return reply, s.markIfClosed(ctx, err)
}

// maxAttempts limits how often a script is sent because of closed connections. By default, rueidis
// keeps up to four connections to a server and can pick any of them, and all four can be stale.
const maxAttempts = 5

// retryIfClosed calls send again if it failed because its connection had been closed since the last
// use. A server restart closes all connections, and rueidis checks them only once per second.
// rueidis itself does not retry commands that can write, except with ConnLifetime or after a
// Cluster redirection (MOVED, ASK). Retrying is safe because the script detects a duplicate request
// (F07 in docs/design/failures.md).
func retryIfClosed(ctx context.Context, send func() error) (err error) {
	for range maxAttempts {
		err = send()
		closed := errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || dialerr.IsReset(err)
		if !closed || ctx.Err() != nil {
			break
		}
	}
	return err
}

func replyOf(result rueidis.RedisResult) (any, error) {
	reply, err := result.ToAny()
	return reply, restoreErrPrefix(err)
}

// restoreErrPrefix restores the "ERR " prefix that rueidis strips from Redis errors, because
// [redisregister.Classify] matches on it. An error that never had the prefix starts with another
// upper-case error code. AUTH is the exception: it is a command name, not an error code.
func restoreErrPrefix(err error) error {
	var redisErr *rueidis.RedisError
	if !errors.As(err, &redisErr) || redisErr.IsNil() {
		return err
	}
	first, _, _ := strings.Cut(redisErr.Error(), " ")
	if first != "AUTH" && first == strings.ToUpper(first) {
		return err
	}
	return fmt.Errorf("ERR %w", err)
}

// A commandBuilder completes a command for either a shared connection or the blocking pool.
type commandBuilder interface {
	Build() rueidis.Completed
	Blocking() rueidis.Completed
}

func script(client rueidis.CommandClient, e redisregister.Eval) commandBuilder {
	name := "EVAL"
	if e.ByHash {
		name = "EVALSHA"
	}
	return client.B().Arbitrary(name, e.Script, strconv.Itoa(len(e.Keys))).Keys(e.Keys...).Args(e.Args...)
}

// Get implements [redisregister.Server].
func (s *server) Get(ctx context.Context, key string) ([]byte, error) {
	return s.client.Do(ctx, s.client.B().Get().Key(key).Build()).AsBytes()
}

// markIfClosed wraps [errkind.ErrClientClosed] around err if the program has closed the client.
//
// ErrClosing alone does not prove that, because rueidis also returns it for a connection that was
// just replaced after a failover or a Cluster change. The client counts as closed only if the
// connections to all its current nodes are closed.
func (s *server) markIfClosed(ctx context.Context, err error) error {
	if !errors.Is(err, rueidis.ErrClosing) {
		return err
	}
	nodes := s.client.Nodes()
	for _, node := range nodes {
		if !errors.Is(node.Do(ctx, node.B().Ping().Build()).Error(), rueidis.ErrClosing) {
			return err
		}
	}
	if len(nodes) == 0 {
		return err
	}
	return fmt.Errorf("%w: %w", errkind.ErrClientClosed, err)
}
