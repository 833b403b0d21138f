package redisstore_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/formats"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestStoredFormats(t *testing.T) {
	t.Parallel()
	formats.Election(t, "redis.txt", func(t *testing.T) formats.Server {
		server := redistest.Start(t)
		return formats.Server{Store: newStore(t, server.Options()), Save: server.Commands, Load: server.Execute, ListsFollowers: true}
	})
}
