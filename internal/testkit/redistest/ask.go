package redistest

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
)

// AwaitUptime waits until the server reports an uptime, in whole seconds, of at least d. Until
// then, a store must assume that the server has lost a lease of length d in a restart, and that the
// lease is still valid.
func (s *Server) AwaitUptime(d time.Duration) {
	s.T.Helper()
	await.That(s.T, fmt.Sprintf("the server to be up for %v", d), func() bool {
		seconds, _ := strconv.Atoi(fieldOf(fmt.Sprint(s.must("INFO", "server")), "uptime_in_seconds"))
		return time.Duration(seconds)*time.Second >= d
	})
}

// Follow makes the server a replica of primary and waits for the initial sync.
func (s *Server) Follow(primary *Server) {
	s.T.Helper()
	s.must("REPLICAOF", "127.0.0.1", strconv.Itoa(primary.Port))
	await.That(s.T, "replication", func() bool { return fieldOf(s.replication(), "master_link_status") == "up" })
}

// Promote makes the server a primary.
func (s *Server) Promote() {
	s.T.Helper()
	s.must("REPLICAOF", "NO", "ONE")
}

// Clients returns the output of CLIENT LIST, or "" if the server has exited.
func (s *Server) Clients() string {
	s.T.Helper()
	if s.HasEnded() {
		return ""
	}
	return fmt.Sprint(s.must("CLIENT", "LIST"))
}

// PermitUser adds ACL rules to a user. The user survives restarts.
func (s *Server) PermitUser(name string, rules ...any) {
	s.T.Helper()
	s.must(append([]any{"ACL", "SETUSER", name}, rules...)...)
	s.must("ACL", "SAVE")
}

// must runs a command on a new connection and returns the reply. It fails the test on error.
func (s *Server) must(args ...any) any {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	options := s.Options()
	options.ReadTimeout = commandTimeout // after a timeout, go-redis resends a command that may already have run
	client := redis.NewClient(options)
	defer func() { _ = client.Close() }()
	reply, err := client.Do(ctx, args...).Result()
	if err != nil {
		s.T.Fatalf("redistest: %v at %s: %v", args, s.Addr(), err)
	}
	return reply
}

// fieldOf returns the value of one "name:value" line in a reply such as INFO's.
func fieldOf(text, name string) string {
	for line := range strings.SplitSeq(text, "\r\n") {
		if value, ok := strings.CutPrefix(line, name+":"); ok {
			return value
		}
	}
	return ""
}

func newClient(t testing.TB, options *redis.Options) *redis.Client {
	t.Helper()
	options.ContextTimeoutEnabled = true // as the documentation recommends
	client := redis.NewClient(options)
	t.Cleanup(func() { _ = client.Close() })
	return client
}
