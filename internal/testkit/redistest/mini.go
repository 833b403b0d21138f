package redistest

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/fakeredis"
)

// Mini is an in-process Redis. It starts immediately and can report a long uptime.
type Mini struct{ *fakeredis.Server }

// StartMini starts a Mini that stops when the test ends. It listens on a socket, so a test in a
// synctest bubble must use fakeredis directly.
func StartMini(t testing.TB, opts ...fakeredis.Option) *Mini {
	t.Helper()
	server := fakeredis.New(opts...)
	t.Cleanup(server.Close)
	if err := server.Start(); err != nil {
		t.Fatalf("redistest: start fakeredis: %v", err)
	}
	return &Mini{server}
}

// URL returns the server's URL for [redis.ParseURL].
func (m *Mini) URL() string { return "redis://" + m.Addr() }

// Client returns a new client that is closed when the test ends.
func (m *Mini) Client(t testing.TB) *redis.Client {
	t.Helper()
	return newClient(t, &redis.Options{Addr: m.Addr(), ReadTimeout: clientReadTimeout})
}
