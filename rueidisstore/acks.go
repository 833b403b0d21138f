package rueidisstore

import (
	"context"
	"errors"
	"fmt"

	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/rueidis"
)

// EvalAndWait implements [redisregister.Server]. It uses a connection exclusively for the script
// and WAIT, because WAIT blocks every command queued behind it.
func (s *server) EvalAndWait(ctx context.Context, e redisregister.Eval) (reply any, acknowledged int64, err error) {
	err = s.retryIfDemoted(ctx, func() error {
		reply, acknowledged, err = s.evalAndWait(ctx, e)
		return err
	})
	return reply, acknowledged, s.markIfClosed(ctx, err)
}

func (s *server) evalAndWait(ctx context.Context, e redisregister.Eval) (reply any, acknowledged int64, err error) {
	if s.client.Mode() != rueidis.ClientModeCluster {
		// rueidis sends a batch that contains a blocking command, such as WAIT, over one connection
		// from its blocking pool. Dedicate would do the same, but it ignores ctx while connecting.
		return evalAndWait(ctx, s.client, e, false)
	}
	// After MOVED, a Cluster client would resend only the script to the new node and send WAIT to
	// the old one. A dedicated client does not follow redirections. It connects to the node that
	// owns the slot of the first command that has a key.
	reply, acknowledged, err = s.evalAndWaitDedicated(ctx, e)
	if node, asking := s.redirected(err); node != nil {
		reply, acknowledged, err = evalAndWait(ctx, node, e, asking)
	}
	return reply, acknowledged, err
}

func (s *server) evalAndWaitDedicated(ctx context.Context, e redisregister.Eval) (reply any, acknowledged int64, err error) {
	dedicated, release := s.client.Dedicate()
	results := dedicated.DoMulti(ctx, script(dedicated, e).Build(), waitCommand(dedicated, e), dedicated.B().Ping().Build())
	if canUnsubscribe(results[2].Error()) {
		release() // sends UNSUBSCRIBE if the connection has ever pipelined commands
	} else {
		dedicated.Close()
	}
	return acknowledgedReply(results[0], results[1])
}

// redirected returns the node named by a Cluster redirection error (F20 in
// docs/design/failures.md). asking is false for MOVED, which means that the slot has moved to that
// node. It is true for ASK, which means that the slot is migrating and these keys are already
// there. The node is nil if err is not a redirection, or if rueidis does not know the node yet; in
// that case the redirection makes rueidis discover the node.
func (s *server) redirected(err error) (node rueidis.Client, asking bool) {
	var redisErr *rueidis.RedisError
	if !errors.As(err, &redisErr) {
		return nil, false
	}
	addr, moved := redisErr.IsMoved()
	if !moved {
		addr, asking = redisErr.IsAsk()
	}
	return s.client.Nodes()[addr], asking
}

func evalAndWait(ctx context.Context, client rueidis.CommandClient, e redisregister.Eval, asking bool) (reply any, acknowledged int64, err error) {
	var commands []rueidis.Completed
	if asking {
		commands = append(commands, client.B().Asking().Build())
	}
	commands = append(commands, script(client, e).Build(), waitCommand(client, e))
	results := client.DoMulti(ctx, commands...)
	results = results[len(results)-2:]
	return acknowledgedReply(results[0], results[1])
}

func waitCommand(client rueidis.CommandClient, e redisregister.Eval) rueidis.Completed {
	return client.B().Wait().Numreplicas(int64(e.Replicas)).Timeout(e.WaitTimeout.Milliseconds()).Build()
}

func acknowledgedReply(eval, wait rueidis.RedisResult) (reply any, acknowledged int64, err error) {
	reply, err = replyOf(eval)
	if err != nil {
		return nil, 0, err
	}
	acknowledged, err = wait.AsInt64()
	if err != nil {
		return nil, 0, fmt.Errorf("WAIT: %w", restoreErrPrefix(err))
	}
	return reply, acknowledged, nil
}
