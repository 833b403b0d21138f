package redisstore_test

import (
	"errors"
	"strings"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// garbage lists values that another program might have stored under one of our keys.
var garbage = map[string]func(key string) []any{
	"a list":  func(key string) []any { return []any{"RPUSH", key, "x"} },
	"a hash":  func(key string) []any { return []any{"HSET", key, "field", "value"} },
	"binary":  func(key string) []any { return []any{"SET", key, "\x00\xff\r\n{}\"'"} },
	"no JSON": func(key string) []any { return []any{"SET", key, "{not JSON"} },
	"a MiB":   func(key string) []any { return []any{"SET", key, strings.Repeat("x", 1<<20)} },
}

func misconfigured(err error) *leaderelection.ConfigurationError {
	configuration, _ := errors.AsType[*leaderelection.ConfigurationError](err)
	return configuration
}

// put puts garbage under a key, and returns a check that it is still there and never expires.
func (t *trial) put(key, name string) (unharmed func()) {
	t.Helper()
	t.do("DEL", key)
	t.do(garbage[name](key)...)
	before := t.admin.Dump(t.Context(), key).Val()
	return func() {
		t.Helper()
		if t.admin.Dump(t.Context(), key).Val() != before || t.admin.PTTL(t.Context(), key).Val() != -1 {
			t.Errorf("%s under %q has changed", name, key)
		}
	}
}

// expectNamed expects a configuration error that names the key.
func expectNamed(t testing.TB, what string, err error, key string) {
	t.Helper()
	if misconfigured(err) == nil || !strings.Contains(err.Error(), `"`+key+`"`) {
		t.Errorf("%s: %v; want a ConfigurationError that names %q", what, err, key)
	}
}

// The garbage is never overwritten, and the leader continues once it has been removed.
func TestF36GarbageUnderTheLeasesKeys(t *testing.T) {
	onRedis(t, func(t *trial) {
		leader := t.settled().candidate("leader", long).win()
		for _, key := range leaseKeys {
			for name := range garbage {
				if key == "jobs" && (name == "binary" || name == "no JSON") {
					continue // may be another program's name
				}
				unharmed := t.put(key, name)
				rival := t.candidate("rival", short)
				_, err := rival.try(rival.bidOf(newClaim()))
				expectNamed(t, "Acquire", err, key)
				_, err = rival.readOnce()
				expectNamed(t, "Read", err, key)
				_, err = leader.tryRenew()
				expectNamed(t, "Renew", err, key)
				unharmed()
				t.do("DEL", key)
				leader.renew("without " + name)
			}
		}
		unharmed := t.put("{jobs}:record", "a list")
		expectNamed(t, "Release", leader.tryRelease(), "{jobs}:record")
		unharmed()
	})
}

func TestF36GarbageUnderHistoryAndCandidatesOnlyWarns(t *testing.T) {
	onRedis(t, func(t *trial) {
		t.settled()
		for _, key := range []string{"{jobs}:history", "{jobs}:candidates"} {
			for name := range garbage {
				unharmed := t.put(key, name)
				leader := t.candidate("leader", long).win()
				if !strings.Contains(leader.confirmed.Warning, key) {
					t.Errorf("%s under %s: granted with warning %q", name, key, leader.confirmed.Warning)
				}
				if found, err := t.store.Inspect(t.Context(), t.key, 10); err != nil || found.Verdict != contract.Held {
					t.Errorf("%s under %s: Inspect: %v, %v", name, key, found.Verdict, err)
				}
				leader.release()
				unharmed()
			}
			t.do("DEL", key)
		}
	})
}

func TestF36GarbageUnderTheInfoKey(t *testing.T) {
	onRedis(t, func(t *trial) {
		leader := t.settled().candidate("leader", long).win()
		for name := range garbage {
			unharmed := t.put("jobs:info", name)
			expectNamed(t, "Announce", leader.announce(), "jobs:info")
			expectNamed(t, "Retract", leader.store.Retract(t.Context(), leader.held), "jobs:info")
			unharmed()
		}
		leader.renew("with garbage under the info key")
	})
}
