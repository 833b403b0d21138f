package redisstore_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

func TestClientsFillInOnlyUnsetOptions(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]struct{ idle, sentinelRead, clusterDial time.Duration }{
		"": {idle: 5 * time.Second, sentinelRead: time.Second / 2, clusterDial: time.Second},
		"?conn_max_idle_time=1h&read_timeout=1m&dial_timeout=7s": {idle: time.Hour, sentinelRead: time.Minute, clusterDial: 7 * time.Second},
	} {
		url := "redis://127.0.0.1:1" + query
		serverOptions, serverErr := redis.ParseURL(url)
		sentinelOptions, sentinelErr := redis.ParseFailoverURL(url)
		clusterOptions, clusterErr := redis.ParseClusterURL(url)
		must.Succeed(t, errors.Join(serverErr, sentinelErr, clusterErr))
		server := redisstore.NewClient(serverOptions, nil)
		sentinel := redisstore.NewFailoverClient(sentinelOptions, nil)
		cluster := redisstore.NewClusterClient(clusterOptions, nil)
		must.Succeed(t, errors.Join(server.Close(), sentinel.Close(), cluster.Close()))

		check := func(name string, got, want any) {
			if got != want {
				t.Errorf("%s: %s is %v, want %v", url, name, got, want)
			}
		}
		for name, o := range map[string]*redis.Options{"server": server.Options(), "Sentinel": sentinel.Options()} {
			check(name+" ContextTimeoutEnabled", o.ContextTimeoutEnabled, true)
			check(name+" ConnMaxIdleTime", o.ConnMaxIdleTime, want.idle)
			check(name+" ConnMaxLifetime", o.ConnMaxLifetime, time.Duration(0))
			check(name+" DialerRetries", o.DialerRetries, 1)
		}
		check("Sentinel ReadTimeout", sentinel.Options().ReadTimeout, want.sentinelRead)
		check("Cluster ContextTimeoutEnabled", cluster.Options().ContextTimeoutEnabled, true)
		check("Cluster ConnMaxIdleTime", cluster.Options().ConnMaxIdleTime, want.idle)
		check("Cluster DialerRetries", cluster.Options().DialerRetries, 1)
		check("Cluster DialTimeout", cluster.Options().DialTimeout, want.clusterDial)
	}
}

// A dialer that was left in the options would ignore a TLSConfig that is set later, and send the
// password in plaintext. These servers accept only TLS.
func TestTLSConfigThatIsSetAfterACallIsUsed(t *testing.T) {
	t.Parallel()
	given := redistest.StartSentinels(t, 1, redistest.WithCertificates(redistest.NewCertificates(t))).Options()
	options := &redis.FailoverOptions{MasterName: given.MasterName, SentinelAddrs: given.SentinelAddrs[:1]}
	must.Succeed(t, redisstore.NewFailoverClient(options, nil).Close())
	if options.Dialer != nil {
		t.Fatal("the options have a Dialer, want them unchanged")
	}
	options.TLSConfig = given.TLSConfig
	client := redistest.FailoverClientFrom(t, options, func(o *redis.FailoverOptions) *redis.Client {
		return redisstore.NewFailoverClient(o, nil)
	})
	await.Success(t, "a PING over TLS", func() error { return client.Ping(t.Context()).Err() })
}

func TestNewFailoverClientKeepsTheUsersDialer(t *testing.T) {
	t.Parallel()
	client := redisstore.NewFailoverClient(&redis.FailoverOptions{
		SentinelAddrs: []string{"127.0.0.1:1"},
		MaxRetries:    -1,
		DialTimeout:   await.Timeout,
		Dialer:        func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no tunnel") },
	}, nil)
	defer client.Close()
	if err := client.Ping(t.Context()).Err(); err == nil || !strings.Contains(err.Error(), "no tunnel") {
		t.Errorf("got error %v, want the dialer's", err)
	}
}
