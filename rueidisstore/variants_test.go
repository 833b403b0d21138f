package rueidisstore

import (
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestServerVariants(t *testing.T) {
	t.Parallel()
	storecases.RedisVariants(t, &server{client: connect(t, rueidis.ClientOption{InitAddress: []string{redistest.Start(t).Addr()}})})
}
