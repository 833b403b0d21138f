package rueidisstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/errkind"
)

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
