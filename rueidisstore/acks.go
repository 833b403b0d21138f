package rueidisstore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"example.com/leaderelection/internal/redisregister"
	"github.com/redis/rueidis"
)

// EvalAndWait executes a script and WAIT on one connection, which is nobody else's
// meanwhile: WAIT holds up whatever is behind it.
func (s *server) EvalAndWait(ctx context.Context, e redisregister.Eval) (reply any, acknowledged int64, err error) {
	err = untilConnected(ctx, func() error {
		reply, acknowledged, err = s.evalAndWait(ctx, e)
		return err
	})
	return reply, acknowledged, s.markIfClosed(ctx, err)
}

func (s *server) evalAndWait(ctx context.Context, e redisregister.Eval) (reply any, acknowledged int64, err error) {
	if s.client.Mode() != rueidis.ClientModeCluster {
		// Blocking commands, of which WAIT is one, go to a connection of the blocking
		// pool, together with all that they are given with. Dedicate would do the same,
		// but connect without regard to ctx.
		reply, acknowledged, err = evalAndWait(ctx, s.client, e, false)
		if err != nil && strings.HasPrefix(err.Error(), "READONLY") {
			// Its address may lead to another server by now. ConnLifetime doesn't close it: there,
			// the time begins again with each use. This takes what was used last.
			connection, _ := s.client.Dedicate()
			connection.Close()
		}
		return reply, acknowledged, err
	}
	// After MOVED, a Cluster's client would send only the script to the other node, and WAIT to the
	// old one. A dedicated client follows no such answer. It connects to the node that has the slot
	// of its first command with a key.
	dedicated, release := s.client.Dedicate()
	defer release()
	reply, acknowledged, err = evalAndWait(ctx, dedicated, e, false)
	if node, asking := s.redirected(err); node != nil {
		reply, acknowledged, err = evalAndWait(ctx, node, e, asking)
	}
	return reply, acknowledged, err
}

// redirected returns the node that a Cluster's answer names: the slot has moved there (MOVED),
// or is moving, and these keys are there already (ASK) (F20). It returns nil if rueidis doesn't
// know that node yet. rueidis has seen the answer too, and will look for it.
func (s *server) redirected(err error) (node rueidis.Client, asking bool) {
	var answer *rueidis.RedisError
	if !errors.As(err, &answer) {
		return nil, false
	}
	addr, moved := answer.IsMoved()
	if !moved {
		addr, asking = answer.IsAsk()
	}
	return s.client.Nodes()[addr], asking
}

func evalAndWait(ctx context.Context, client rueidis.CommandClient, e redisregister.Eval, asking bool) (reply any, acknowledged int64, err error) {
	var commands []rueidis.Completed
	if asking {
		commands = append(commands, client.B().Asking().Build())
	}
	commands = append(commands, script(client, e),
		client.B().Wait().Numreplicas(int64(e.Replicas)).Timeout(e.Patience.Milliseconds()).Build())
	results := client.DoMulti(ctx, commands...)
	results = results[len(results)-2:]
	if reply, err = replyOf(results[0]); err != nil {
		return nil, 0, err
	}
	if acknowledged, err = results[1].AsInt64(); err != nil {
		return nil, 0, fmt.Errorf("WAIT: %w", asRedisPutsIt(err))
	}
	return reply, acknowledged, nil
}
