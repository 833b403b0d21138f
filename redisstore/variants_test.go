package redisstore

import (
	"testing"

	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/internal/proof/redisvariants"
)

func TestServerVariants(t *testing.T) {
	t.Parallel()
	redisvariants.Run(t, &server{client: redistest.Start(t).Client(t)})
}
