package rueidisstore

import (
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/storetest"
)

func TestMain(m *testing.M) { redistest.Main(m, 16) }

func TestConformance(t *testing.T) {
	t.Parallel()
	client := connect(t, rueidis.ClientOption{InitAddress: []string{redistest.Start(t).Addr()}})
	storetest.Run(t, func(*testing.T) contract.Store { return New(client) })
}

// connect returns a new client, which the test closes.
func connect(t testing.TB, options rueidis.ClientOption) rueidis.Client {
	t.Helper()
	options.DisableCache = true
	client, err := rueidis.NewClient(options)
	must.Succeed(t, err)
	t.Cleanup(client.Close)
	return client
}
