package redisstore

import (
	"testing"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestServerVariants(t *testing.T) {
	t.Parallel()
	storecases.RedisVariants(t, &server{client: redistest.Start(t).Client(t)})
}
