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

func asConfigurationError(err error) *leaderelection.ConfigurationError {
	configuration, _ := errors.AsType[*leaderelection.ConfigurationError](err)
	return configuration
}

// put stores garbage under a key and returns a function that checks that the value is unchanged and
// has no expiry.
func (f *fixture) put(key, name string) (checkUnchanged func()) {
	f.Helper()
	f.do("DEL", key)
	f.do(garbage[name](key)...)
	before := f.admin.Dump(f.Context(), key).Val()
	return func() {
		f.Helper()
		if f.admin.Dump(f.Context(), key).Val() != before || f.admin.PTTL(f.Context(), key).Val() != -1 {
			f.Errorf("the value (%s) or the expiry of %q changed, want both unchanged", name, key)
		}
	}
}

// expectErrorNamesKey expects a configuration error that names the key.
func expectErrorNamesKey(t testing.TB, what string, err error, key string) {
	t.Helper()
	if asConfigurationError(err) == nil || !strings.Contains(err.Error(), `"`+key+`"`) {
		t.Errorf("%s: got error %v, want a ConfigurationError that names %q", what, err, key)
	}
}

// The garbage is never overwritten, and the leader continues once it has been removed.
func TestF36GarbageUnderTheLeaseKeys(t *testing.T) {
	onRedis(t, func(t *fixture) {
		leader := t.withoutQuarantine().candidate("leader", long).win()
		for _, key := range leaseKeys {
			for name := range garbage {
				if key == "jobs" && (name == "binary" || name == "no JSON") {
					continue // a short string could be another program's instance ID
				}
				checkUnchanged := t.put(key, name)
				rival := t.candidate("rival", short)
				_, err := rival.try(rival.bidFunc(newClaim()))
				expectErrorNamesKey(t, "Acquire", err, key)
				_, err = rival.readOnce()
				expectErrorNamesKey(t, "Read", err, key)
				_, err = leader.tryRenew()
				expectErrorNamesKey(t, "Renew", err, key)
				checkUnchanged()
				t.do("DEL", key)
				leader.renew("without " + name)
			}
		}
		checkUnchanged := t.put("{jobs}:record", "a list")
		expectErrorNamesKey(t, "Release", leader.tryRelease(), "{jobs}:record")
		checkUnchanged()
	})
}

func TestF36GarbageUnderHistoryAndCandidatesOnlyWarns(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.withoutQuarantine()
		for _, key := range []string{"{jobs}:history", "{jobs}:candidates"} {
			for name := range garbage {
				checkUnchanged := t.put(key, name)
				leader := t.candidate("leader", long).win()
				if !strings.Contains(leader.confirmed.Warning, key) {
					t.Errorf("%s under %s: got warning %q, want it to name the key", name, key, leader.confirmed.Warning)
				}
				if found, err := t.store.Inspect(t.Context(), t.key, 10); err != nil || found.Verdict != contract.Held {
					t.Errorf("%s under %s: Inspect = %v, %v; want held", name, key, found.Verdict, err)
				}
				leader.release()
				checkUnchanged()
			}
			t.do("DEL", key)
		}
	})
}

func TestF36GarbageUnderTheInfoKey(t *testing.T) {
	onRedis(t, func(t *fixture) {
		leader := t.withoutQuarantine().candidate("leader", long).win()
		for name := range garbage {
			checkUnchanged := t.put("jobs:info", name)
			expectErrorNamesKey(t, "Announce", leader.announce(), "jobs:info")
			expectErrorNamesKey(t, "Retract", leader.store.Retract(t.Context(), leader.held), "jobs:info")
			checkUnchanged()
		}
		leader.renew("with garbage under the info key")
	})
}
