package redisstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
)

const password = "s3cret-passw0rd"

// at returns a store for the server at address, with the given client options.
func at(t testing.TB, address string, options redis.Options) backend {
	// go-redis retries after this timeout.
	options.Addr, options.ContextTimeoutEnabled, options.ReadTimeout = address, true, 10*time.Second
	return newStore(t, &options)
}

// asUser returns a copy of the fixture that connects as another user.
func (f *fixture) asUser(user string) *fixture {
	store := at(f, f.server.Addr(), redis.Options{Username: user, Password: password})
	return &fixture{TB: f.TB, server: f.server, admin: f.admin, store: store, key: f.key}
}

// expectBidRejected expects a bid to fail with a configuration error that contains all the given strings
// and does not contain the password.
func (f *fixture) expectBidRejected(wantText ...string) {
	f.Helper()
	c, err := f.candidate("candidate", short), error(nil)
	await.That(f, "a ConfigurationError", func() bool {
		_, err = c.try(c.bidFunc(newClaim()))
		return asConfigurationError(err) != nil
	})
	for _, word := range wantText {
		if !strings.Contains(err.Error(), word) {
			f.Errorf("got error %q, want it to contain %q", err, word)
		}
	}
	if strings.Contains(err.Error(), password) {
		f.Errorf("got error %q, want it not to contain the password", err)
	}
}

// These are the errors that Start returns.
func TestF18StartErrorsNameTheFix(t *testing.T) {
	t.Parallel()
	plain, withPassword, node := redistest.Start(t), redistest.Start(t, redistest.WithConfig("requirepass", "another")), redistest.StartCluster(t, 1, 0).Shards[0][0]
	one := []string{plain.Addr()}
	encrypted := redistest.Start(t, redistest.WithTLS())
	trusting := encrypted.TLSConfig()
	trusting.Certificates = nil
	for name, c := range map[string]struct {
		store    backend
		wantText []string
	}{
		"no password":                            {at(t, withPassword.Addr(), redis.Options{}), []string{"requires a password", "Password"}},
		"a wrong password":                       {at(t, withPassword.Addr(), redis.Options{Password: password}), []string{"WRONGPASS", "Password"}},
		"a wrong password with a username":       {at(t, withPassword.Addr(), redis.Options{Username: "nobody", Password: password}), []string{"WRONGPASS", "Username"}},
		"a wrong password with RESP2":            {at(t, withPassword.Addr(), redis.Options{Password: password, Protocol: 2}), []string{"WRONGPASS", "Password"}},
		"a nonexistent database":                 {at(t, plain.Addr(), redis.Options{DB: 99}), []string{"no database", "DB"}},
		"a nonzero database on a Cluster":        {at(t, node.Addr(), redis.Options{DB: 1}), []string{"DB"}}, // Valkey 9 supports several databases on a Cluster, so its error does not mention the Cluster
		"an address without a port":              {at(t, "localhost", redis.Options{}), []string{"the Redis address is not valid", "host:port"}},
		"a URL":                                  {at(t, "redis://localhost:6379", redis.Options{}), []string{"the Redis address is not valid", "host:port"}},
		"a Cluster client with a single server":  {storeWithClient(t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: one, ContextTimeoutEnabled: true})), []string{"Cluster"}},
		"a Sentinel client with a single server": {storeWithClient(t, redistest.FailoverClient(t, &redis.FailoverOptions{SentinelAddrs: one, MasterName: "main", ContextTimeoutEnabled: true})), []string{"26379"}},
		"plaintext to a TLS port":                {at(t, encrypted.Addr(), redis.Options{DialerRetries: 1, MaxRetries: -1}), []string{"expects TLS", "TLSConfig"}},
		"no certificate":                         {at(t, encrypted.Addr(), redis.Options{TLSConfig: trusting, DialerRetries: 1, MaxRetries: -1}), []string{"TLSConfig", "requires a client certificate"}},
		"an untrusted server certificate":        {at(t, encrypted.Addr(), redis.Options{TLSConfig: redistest.NewCertificates(t).Config(), DialerRetries: 1, MaxRetries: -1}), []string{"TLSConfig", "signed by a CA that the client does not trust"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			(&fixture{TB: t, store: c.store, key: "jobs"}).expectBidRejected(c.wantText...)
		})
	}
}

// The error names the missing permissions, whether the script fails before or after its first
// write.
func TestF18MissingPermissions(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.server.AwaitUptime(2 * time.Second) // so that the first attempt is about to be granted
		for key, rules := range map[string]string{
			"no-scripts":        "~* &* +@all -evalsha -eval",
			"no-evalsha":        "~* &* +@all -evalsha",
			"no-keys":           "&* +@all",
			"only-the-lock":     "~only-the-lock &* +@all",
			"keys-to-read-only": "%R~* &* +@all",
			"no-writes":         "~* &* +@all -@write",
			"no-set":            "~* &* +@all -set",
			"no-pexpire":        "~* &* +@all -pexpire",
			"no-time":           "~* &* +@all -time",
			"no-get":            "~* &* +@all -get",
		} {
			t.permit(rules)
			t.forKey(key).asUser("elector").expectBidRejected("permission", "ACL SETUSER", `"`+key+`"`, `"{`+key+`}:record"`)
		}
	})
}

func (f *fixture) permit(rules string) {
	f.Helper()
	args := []any{"ACL", "SETUSER", "elector", "reset", "on", ">" + password}
	for rule := range strings.FieldsSeq(rules) {
		args = append(args, rule)
	}
	f.do(args...)
}

// A missing permission that is not essential causes only a warning.
func TestF18OptionalPermissions(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.withoutQuarantine()
		for rules, wantText := range map[string]string{
			"~* &* +@all -info":      "INFO",
			"~* &* +@all -publish":   "PUBLISH",
			"~* resetchannels +@all": "PUBLISH",
			"~* &* +@all -xadd":      "XADD",
			"~* &* +@all -zadd":      "ZADD",
			"~* &* +@all -zcard":     "ZCARD", // without the member list, a release notifies no follower
			"~* &* +@all -zrange":    "ZRANGE",
		} {
			t.permit(rules)
			user := t.asUser("elector")
			l := user.candidate("leader", medium).win()
			warnings := l.confirmed.Warning + user.candidate("follower without "+wantText, short).expectRefused("while the lease is held").Warning
			if !strings.Contains(warnings, wantText) {
				t.Errorf("%s: got warnings %q, want them to contain %q", rules, warnings, wantText)
			}
			l.release()
		}
	})
}
