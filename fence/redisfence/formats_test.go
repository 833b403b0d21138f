package redisfence_test

import (
	"errors"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/fence"
	"example.com/leaderelection/fence/redisfence"
	"example.com/leaderelection/internal/testkit/formats"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestStoredFormats(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, server *redistest.Server, term int64) error {
		return redisfence.New(server.Client(t), fenceKey).Check(leaderelection.ContextWithTerm(t.Context(), term))
	}
	formats.Each(t, "redis.txt", func(t *testing.T) []byte {
		server := redistest.Start(t)
		must.Succeed(t, check(t, server, 1797753600123456))
		return server.Commands()
	}, func(t *testing.T, text []byte) {
		server := redistest.Start(t)
		server.Execute(text)
		var stale *fence.StaleError
		if err := check(t, server, 1797753600123455); !errors.As(err, &stale) || stale.Highest != 1797753600123456 {
			t.Errorf("Check with the previous term = %v, want a StaleError with the stored term", err)
		}
		must.Succeed(t, check(t, server, 1797753600123457))
	})
}
