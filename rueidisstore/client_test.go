package rueidisstore

import (
	"crypto/tls"
	"errors"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
)

func TestNewClientKeepsTheUsersOptions(t *testing.T) {
	t.Parallel()
	want := rueidis.MustParseURL("rediss://user:secret@127.0.0.1:1?master_set=main&dial_timeout=7s&write_timeout=8s&client_cache=0")
	want.Sentinel.Dialer = net.Dialer{Timeout: time.Minute, KeepAlive: time.Hour}
	want.Sentinel.TLSConfig = &tls.Config{ServerName: "sentinel"}
	want.Sentinel.TopologyRefreshInterval = time.Minute
	if got := withRecommended(want, nil); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The sentinels accept only TLS, which rueidis alone would not use for them.
func TestF13MachineWithPrimaryAndSentinelGoesSilent(t *testing.T) {
	t.Parallel()
	group := redistest.StartSentinels(t, 1, redistest.WithCertificates(redistest.NewCertificates(t)))
	given := group.Options()
	options := rueidis.MustParseURL("rediss://" + given.SentinelAddrs[0] + "?master_set=" + given.MasterName)
	options.TLSConfig = given.TLSConfig
	options.InitAddress = given.SentinelAddrs // rueidis would prefer a sentinel that it discovers
	renew := acquireLease(t, New(connectRecommended(t, options)))

	group.PauseFirstMachine()
	group.AwaitPrimary(group.Servers[0])
	await.Success(t, "a renewal at the new primary", renew)
}

func TestSentinelClientWaitsForASlowPrimary(t *testing.T) {
	t.Parallel()
	group := redistest.StartSentinels(t, 1)
	group.SetDownAfter(time.Hour)
	given := group.Options()
	options := rueidis.ClientOption{
		InitAddress: given.SentinelAddrs,
		Sentinel:    rueidis.SentinelOption{MasterSet: given.MasterName},
	}
	renew := acquireLease(t, New(connectRecommended(t, options)))

	var err error
	servertest.RepeatIfStalled(5, func() bool {
		await.Success(t, "a renewal without a delay", renew)
		group.Front().Delay(750 * time.Millisecond)
		defer group.Front().Delay(0)
		err = errors.Join(renew(), renew(), renew())
		return err == nil
	})
	if err != nil {
		t.Errorf("with replies that take 1.5s, got error %v, want three renewals", err)
	}
}

// connectRecommended returns a client from NewClient, which the test closes.
func connectRecommended(t *testing.T, options rueidis.ClientOption) (client rueidis.Client) {
	t.Helper()
	await.Success(t, "a connection", func() (err error) { // a stall can exceed the short timeouts
		client, err = NewClient(options, nil)
		return err
	})
	t.Cleanup(client.Close)
	return client
}
