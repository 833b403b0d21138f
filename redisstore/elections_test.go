package redisstore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

func TestElectionsOmitsTheKeysOfOtherPrograms(t *testing.T) {
	t.Parallel()
	client := redistest.Start(t).Client(t)
	store := redisstore.New(client)
	want := []string{"damaged", "intact", "without a copy"}
	for _, name := range want {
		_, err := store.Administer(t.Context(), name, contract.AdminRequest{Kind: contract.RequestPause, By: "alice"})
		must.Succeed(t, err)
	}
	must.Succeed(t, client.MSet(t.Context(), "{damaged}:record", "?", "{user:1}:record", `{"name": "Ann"}`).Err())
	must.Succeed(t, client.Set(t.Context(), "{user:2}:record", "Ann Smith 1980 12 Berlin", 0).Err())
	must.Succeed(t, client.Del(t.Context(), "{without a copy}:copy").Err())
	if got, err := store.Elections(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
	if _, err := store.Inspect(t.Context(), "user:1", 0); err == nil || strings.Contains(err.Error(), "delete") {
		t.Errorf("got error %v for an application's key, want one that does not advise deleting it", err)
	}
}

func TestElectionsScansNoPrimaryWhileOneIsDown(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3, 0)
	client := cluster.Client(t)
	_, err := redisstore.New(client).Elections(t.Context())
	must.Succeed(t, err)
	healthy := cluster.PrimaryOf("jobs").Client(t)
	must.Succeed(t, healthy.ConfigSet(t.Context(), "slowlog-log-slower-than", "0").Err())
	must.Succeed(t, healthy.Do(t.Context(), "SLOWLOG", "RESET").Err())
	cluster.OtherPrimary("jobs").Kill()

	if _, err := redisstore.New(client).Elections(t.Context()); err == nil {
		t.Error("got no error while a primary is down")
	}
	commands, err := healthy.SlowLogGet(t.Context(), 100).Result()
	if err != nil || strings.Contains(fmt.Sprint(commands), ":record") {
		t.Errorf("got the commands %v and error %v on a healthy primary, want no search for records", commands, err)
	}
}
