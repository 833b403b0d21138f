package leaderhttp_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/jsontest"
	"example.com/leaderelection/leaderhttp"
)

func TestJSONFields(t *testing.T) {
	t.Parallel()
	jsontest.Golden(t, map[string]any{"leader": leaderhttp.Answer{}, "events": leaderhttp.Event{}})
}
