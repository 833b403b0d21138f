package redistest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// An AgingServer is a server whose clock a test can move forward, so that its keys really expire.
type AgingServer struct {
	*Server
	t      *testing.T
	client *redis.Client
	step   func(time.Duration)
}

// StartAging starts an AgingServer.
func StartAging(t *testing.T) *AgingServer {
	t.Helper()
	server := Start(t)
	step := server.DetachClock()
	server.RestartEmpty()
	return &AgingServer{Server: server, t: t, client: server.Client(t), step: step}
}

// Keys returns the keys that have not expired.
func (s *AgingServer) Keys() []string {
	keys, err := s.client.Keys(s.t.Context(), "*").Result()
	must.Succeed(s.t, err)
	return keys
}

// Age moves the clock forward. It first waits until each history lasts as long as its record, because
// a leader extends its history in the background, for which it normally has days.
func (s *AgingServer) Age(by time.Duration) {
	await.Success(s.t, "histories that last as long as their records", s.checkHistories)
	s.step(by)
}

func (s *AgingServer) checkHistories() error {
	timeLeft := func(key string) time.Duration { return s.client.TTL(s.t.Context(), key).Val() }
	for _, key := range s.Keys() {
		election, isHistory := strings.CutSuffix(key, ":history")
		if !isHistory {
			continue
		}
		if lag := timeLeft(election+":record") - timeLeft(key); lag > time.Hour {
			return fmt.Errorf("%s expires %v before its record", key, lag)
		}
	}
	return nil
}
