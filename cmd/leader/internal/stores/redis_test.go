package stores

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m, 8) }

// docs/command.md and docs/redis.md have these settings, and why. There is one attempt to dial: go-redis pauses between
// several, and with a short TTL, no time would be left to tell why they failed.
func TestWhatAURLLeavesOutIsSet(t *testing.T) {
	type settings struct {
		lives, dials, reads time.Duration
		attempts            int
	}
	for url, want := range map[string]settings{
		"redis://127.0.0.1": {5 * time.Second, Timeout, slowestAnswer, 1},
		"redis://127.0.0.1?conn_max_lifetime=1h&dial_timeout=7s&read_timeout=7s": {time.Hour, 7 * time.Second, 7 * time.Second, 1},
		"redis+cluster://127.0.0.1":                                        {0, dialTimeout, 5 * time.Second, 1},
		"redis+cluster://127.0.0.1?dial_timeout=7s&dialer_retries=3":       {0, 7 * time.Second, 5 * time.Second, 3},
		"redis+sentinel://127.0.0.1/main":                                  {0, 5 * time.Second, sentinelReadTimeout, 1},
		"redis+sentinel://127.0.0.1/main?read_timeout=7s&dialer_retries=3": {0, 5 * time.Second, 7 * time.Second, 3},
	} {
		client, err := Location{URL: url, TTL: 10 * time.Second}.OpenRedis()
		must.Succeed(t, err)
		var got settings
		switch client := client.(type) {
		case *redis.Client:
			o := client.Options()
			got = settings{o.ConnMaxLifetime, o.DialTimeout, o.ReadTimeout, o.DialerRetries}
		case *redis.ClusterClient:
			o := client.Options()
			got = settings{o.ConnMaxLifetime, o.DialTimeout, o.ReadTimeout, o.DialerRetries}
		}
		_ = client.Close()
		if got != want {
			t.Errorf("%s: %+v, want %+v", url, got, want)
		}
	}
}

// Or go-redis, which gives up after 5 s in all, would never ask the next one.
func TestSilentSentinelIsGivenUp(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	defer func() { _ = silent.Close() }()
	options := Location{URL: "rediss+sentinel://" + silent.Addr().String() + "/main"}.Sentinels()
	began := time.Now()
	if _, err := options.Dialer(t.Context(), "tcp", options.SentinelAddrs[0]); err == nil {
		t.Fatal("it talks TLS")
	}
	if took := time.Since(began); took > 4*time.Second {
		t.Errorf("given up after %v", took)
	}
}

// hanging is a client that does not get an answer to its last words.
type hanging chan struct{}

func (h hanging) Close() error {
	<-h
	return nil
}

func TestEndIsNotHeldUpBySilentSentinel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, silent := time.Now(), make(hanging)
		Disconnect(silent)
		if took := time.Since(began); took != time.Second {
			t.Errorf("it waits %v", took)
		}
		close(silent)
		Disconnect(silent)
		if took := time.Since(began); took != time.Second {
			t.Error("it waits though the client is closed")
		}
	})
}
