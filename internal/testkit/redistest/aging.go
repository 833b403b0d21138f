package redistest

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/must"
)

// An AgingServer is a server whose clock a test can move forward, so that its keys really expire.
type AgingServer struct {
	*Server
	Age func(time.Duration) // moves the clock forward

	t      *testing.T
	client *redis.Client
}

// StartAging starts an AgingServer.
func StartAging(t *testing.T) *AgingServer {
	t.Helper()
	server := Start(t)
	step := server.DetachClock()
	server.RestartEmpty()
	return &AgingServer{Server: server, Age: step, t: t, client: server.Client(t)}
}

// Keys returns the keys that have not expired.
func (s *AgingServer) Keys() []string {
	keys, err := s.client.Keys(s.t.Context(), "*").Result()
	must.Succeed(s.t, err)
	return keys
}
