//go:build linux || darwin

package etcdstore

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/scenario"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

// The candidate processes also run this test binary.
func TestMain(m *testing.M) {
	scenario.RunIfCandidate(func(_ string, servers []string) (contract.Store, error) {
		client, err := clientv3.New(options(servers))
		return New(client), err
	})
	redistest.Main(m, 8)
}

func options(servers []string) clientv3.Config {
	return clientv3.Config{
		Endpoints: servers, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second, Logger: zap.NewNop(),
	}
}

// connect returns a client, which the test closes.
func connect(t testing.TB, servers []string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(options(servers))
	must.Succeed(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func TestConformance(t *testing.T) {
	client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
	newRegister := func(*testing.T) register.Register { return &etcd{client: client} }
	storetest.RunRegister(t, newRegister)
	storetest.KeepsUnknownFields(t, newRegister)
	storecases.DeliversRenewals(t, newRegister(t))
	storecases.HoldsLargestRecord(t, newRegister(t))
	open := func(*testing.T) contract.Store { return New(client) }
	storetest.Run(t, open)
	storetest.SurvivesLoss(t, open, func(t *testing.T, key string) {
		_, err := client.Delete(t.Context(), recordKey(key))
		must.Succeed(t, err)
	})
}

func TestCleanupReadsPages(t *testing.T) {
	t.Parallel()
	storecases.RemovesExpiredRecords(t, &etcd{client: connect(t, servertest.StartEtcd(t, 1).Endpoints())}, nil)
}

func TestClosedClientEndsTheElection(t *testing.T) {
	t.Parallel()
	client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
	storecases.EndsWhenClientCloses(t, New(client), func() { _ = client.Close() })
}

func TestStopsGrowing(t *testing.T) {
	t.Parallel()
	storecases.StopsGrowing(t, &etcd{client: connect(t, servertest.StartEtcd(t, 1).Endpoints())}, 1000)
}

func TestTryLeadHasOneWinner(t *testing.T) {
	t.Parallel()
	client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
	storecases.TryLeadHasOneWinner(t, func() contract.Store { return New(client) })
	storecases.TryLeadSeesASkewedHolder(t, &etcd{client: client})
	storecases.RefusedTryLeadIsNotListed(t, New(client))
}

func TestStoppedInstancesLeave(t *testing.T) {
	t.Parallel()
	endpoints := servertest.StartEtcd(t, 1).Endpoints()
	storecases.StoppedInstancesLeave(t, func() (contract.Store, func()) {
		client := connect(t, endpoints)
		return New(client), func() { _ = client.Close() }
	})
}
