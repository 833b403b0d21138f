package redisfence_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/fence/redisfence"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestScriptSeesItsOwnKeysAndArguments(test *testing.T) {
	t := start(test)
	echo := redisfence.NewScript("return { #KEYS, #ARGV, KEYS[1] or '', KEYS[2] or '', ARGV[1] or '', ARGV[2] or '' }")
	keys, args := []string{"{report}:a", "{report}:b"}, []any{"x", 2}
	for n, want := range [][]any{
		{int64(0), int64(0), "", "", "", ""},
		{int64(1), int64(1), "{report}:a", "", "x", ""},
		{int64(2), int64(2), "{report}:a", "{report}:b", "x", "2"},
	} {
		reply, err := echo.Run(t.in(7), t.guard, keys[:n], args[:n]...).Result()
		if err != nil || !reflect.DeepEqual(reply, want) {
			t.Errorf("Run = %v, %v; want %v", reply, err, want)
		}
	}
}

func TestScriptErrorsAndNilAreReturned(test *testing.T) {
	t := start(test)
	for source, want := range map[string]string{
		"return nil": redis.Nil.Error(),
		"return redis.error_reply('MINE is this')": "MINE is this",
		"this is no Lua":  "compiling",
		"#!lua\nreturn 1": "shebang line: remove it",
	} {
		mustContain(t, redisfence.NewScript(source).Run(t.in(7), t.guard, nil).Err(), want)
	}
}

// Redis does not roll back a script that fails. The fence must be raised first, or the previous
// leader could write on top of the partial result.
func TestScriptThatFailsHasRaisedTheFence(test *testing.T) {
	t := start(test)
	half := redisfence.NewScript("redis.call('SET', KEYS[1], 'half') redis.call('HSET', KEYS[1], 'a', 'b')")
	if err := half.Run(t.in(9), t.guard, []string{key}).Err(); err == nil {
		t.Error("Run succeeded, want a WRONGTYPE error")
	}
	t.expect(key, "half")
	t.mustRefuse(t.guard.Set(t.in(8), key, "late", 0), 8, 9)
}

func TestNothingIsWrittenIfTheFenceCannotBeRaised(test *testing.T) {
	t := start(test)
	must.Succeed(t, t.client.ConfigSet(t.Context(), "maxmemory", "1").Err())
	mustContain(t, t.guard.Set(t.in(7), key, "x", 0), "OOM")
	t.expect(key, "")
	t.expect(fenceKey, "")
}

func TestClusterRefusesAFenceInAnotherSlot(test *testing.T) {
	t := start(test, redistest.WithConfig("cluster-enabled", "yes"))
	must.Succeed(t, t.client.ClusterAddSlotsRange(t.Context(), 0, 16383).Err())
	await.That(t, "a healthy Cluster", func() bool { return strings.Contains(t.client.ClusterInfo(t.Context()).Val(), "cluster_state:ok") })
	mustContain(t, redisfence.New(t.client, "elsewhere").Set(t.in(7), key, "x", 0), "hash tag")
	t.expect(key, "")
	must.Succeed(t, t.guard.Set(t.in(7), key, "y", 0))
}
