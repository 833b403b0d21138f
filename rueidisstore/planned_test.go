//go:build linux || darwin

package rueidisstore

import (
	"slices"
	"testing"

	"github.com/redis/rueidis"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/planned"
)

func TestF13PlannedFailovers(t *testing.T) {
	t.Parallel()
	// rueidis follows any one sentinel, which the Store cannot prevent.
	planned.Run(t, connectToTarget, "a sentinel names a dead server", "a sentinel names an empty server", "a sentinel names a former replica")
}

func TestF14Refusals(t *testing.T) {
	t.Parallel()
	planned.Refusals(t, connectToTarget)
}

// go-redis cannot use such a Cluster.
func TestF14NodesWithoutAddressesVote(t *testing.T) {
	t.Parallel()
	planned.NodesHaveNoAddresses(t, connectToTarget)
}

func connectToTarget(t *testing.T, target planned.Target) contract.Store {
	options := rueidis.ClientOption{
		InitAddress:  slices.Clone(target.Addrs),
		Username:     target.User,
		Password:     target.Password,
		TLSConfig:    target.TLS,
		ConnLifetime: target.Lifetime,
		DisableCache: true,
		Sentinel:     rueidis.SentinelOption{MasterSet: target.MasterName, Username: target.User, Password: target.Password},

		// The default buffers of all clients together would take gigabytes.
		ReadBufferEachConn:  4096,
		WriteBufferEachConn: 4096,
		RingScaleEachConn:   5,
	}
	if target.OneConnection {
		options.PipelineMultiplex = -1
	}
	create := func(o rueidis.ClientOption) (rueidis.Client, error) { return NewClient(o, target.Config) }
	if target.HandBuilt {
		create = rueidis.NewClient
	}
	var client rueidis.Client
	await.Success(t, "a connection", func() (err error) {
		client, err = create(options)
		return err
	})
	t.Cleanup(client.Close)
	return New(client, target.Options()...)
}
