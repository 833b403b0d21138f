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
// rueidis also returns ErrClosing for a call on a connection that it has just replaced, after a
// failover or a change of the Cluster. The client is closed only if all its current nodes are.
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
