package rueidisstore

import (
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/internal/proof/redisvariants"
)

func TestServerVariants(t *testing.T) {
	t.Parallel()
	redisvariants.Run(t, &server{client: connect(t, rueidis.ClientOption{InitAddress: []string{redistest.Start(t).Addr()}})})
}
