package redisregister

import (
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// lockNames are typical and unusual election names.
var lockNames = []string{
	"jobs", "maplefile:leader:lock", "{app}:lock", "{app}", "app", "lock:{app}", "a}b", "a{b", "{}", "}{", "{", "}", "",
	"{}:lock", "{}{app}", "foo{}{bar}", "foo{{bar}}zap", "{{app}}", "{{app}", "{app}}", "{app}{other}", "{a}b{c}", " ", "with spaces", "замок:鎖:🔒", "{замок}",
	"\x00\xff", "tab\tand\nnewline", strings.Repeat("x", 5000), strings.Repeat("}", 50), strings.Repeat("{", 50), "*", "?[a]",
}

func TestF20DerivedKeys(t *testing.T) {
	t.Parallel()
	for lock, record := range map[string]string{
		"jobs":       "{jobs}:record",
		"a{b":        "{a{b}:record",
		"{app}:lock": "{app}:lock:record",
		"lock:{app}": "lock:{app}}:record",
		"{app}":      "{app}}:record",
	} {
		if got := NamesOf(lock).Record; got != record {
			t.Errorf("NamesOf(%q).Record = %q, want %q", lock, got, record)
		}
	}
}

func TestF20NoTwoElectionsShareAKey(t *testing.T) {
	t.Parallel()
	owner := map[string]string{}
	for _, lock := range lockNames {
		k := NamesOf(lock)
		for _, key := range append(k.Keys(), k.Events) {
			if other, taken := owner[key]; taken {
				t.Errorf("key %q belongs to both %q and %q, want one election", key, other, lock)
			}
			owner[key] = lock
		}
		if name, ok := ElectionOf(k.Record); !ok || name != lock {
			t.Errorf("ElectionOf(%.50q) = %.50q, %v; want %.50q", k.Record, name, ok, lock)
		}
	}
	for _, key := range []string{"", ":record", "app:record", "app", "{app}:copy", "{}:record", "{app}x}:record"} {
		if name, ok := ElectionOf(key); ok && NamesOf(name).Record != key {
			t.Errorf("ElectionOf(%q) = %q, but that election's record key is %q", key, name, NamesOf(name).Record)
		}
	}
}

func TestF20ServerAgreesThatKeysShareOneSlot(t *testing.T) {
	t.Parallel()
	client := redistest.Start(t, redistest.WithConfig("cluster-enabled", "yes")).Client(t)
	for _, lock := range lockNames {
		var slots []int64
		for _, key := range NamesOf(lock).Keys() {
			slot, err := client.ClusterKeySlot(t.Context(), key).Result()
			must.Succeed(t, err)
			if slot != int64(SlotOf(key)) {
				t.Errorf("SlotOf(%.50q) = %d, want %d as Redis computes it", key, SlotOf(key), slot)
			}
			slots = append(slots, slot)
		}
		if len(slices.Compact(slots)) != 1 {
			t.Errorf("the keys of %.50q are in slots %v, want one slot", lock, slots)
		}
	}
}
