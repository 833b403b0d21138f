//go:build unix

package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// Kubernetes cannot store these names as they are, except for that of the group ingest.
func TestOtherStoresShowTheSameConditionsAsRedis(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	all := otherStores()
	all["Redis"] = func(t *testing.T) string { return redisWithoutQuarantine(t).URL() }
	for name, open := range all {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := open(t)
			store, err := stores.Location{URL: url}.Open()
			must.Succeed(t, err)
			defer store.Close()
			createLeaderJobAndGroups(t, store)

			const limit = "--overdue-after=team:Invoices=75h"
			list := askFor[report.List](t, url, 0, "list", limit).Elections
			dashboard := startOn(t, url, "dashboard", "--listen", "127.0.0.1:0")
			dashboard.awaitOutput("\n")
			page := strings.TrimPrefix(strings.TrimSpace(dashboard.stdout.String()), "The dashboard is at ")
			for key, want := range map[string]string{
				"team:Worker":   report.Healthy,
				"team:Invoices": report.Done,
				"team:mail":     report.Healthy,
				"ingest":        report.Healthy,
			} {
				status := askFor[report.Status](t, url, 0, "status", "--key", key, limit)
				i := slices.IndexFunc(list, func(s report.Status) bool { return store.IsSameElection(s.Election, key) })
				if i < 0 {
					t.Fatalf("got the list %+v, want %s in it", list, key)
				}
				if status.Condition.Name != want || list[i].Condition.Name != want {
					t.Errorf("%s: got %q from status and %q from list, want %s", key, status.Condition, list[i].Condition, want)
				}
				if !reflect.DeepEqual(status.Job, list[i].Job) {
					t.Errorf("%s: got the job %+v from list, want %+v as from status", key, list[i].Job, status.Job)
				}
				awaitRow(t, page, list[i], want)
			}
			if got, want := areCandidatesUnknown(t, page, "ingest"), name == "Kubernetes"; got != want {
				t.Errorf("got candidatesUnknown = %v from the dashboard, want %v", got, want)
			}
		})
	}
}

// createLeaderJobAndGroups creates healthy elections, whose leases last for an hour.
func createLeaderJobAndGroups(t *testing.T, store contract.Store) {
	for key, role := range map[string]contract.Sharding{
		"team:Worker": {},
		"team:mail":   {Shards: 2},
		"team:mail/0": {Shards: 2, Of: "team:mail"},
		"team:mail/1": {Shards: 2, Of: "team:mail"},
		"ingest":      {Shards: 1},
		"ingest/0":    {Shards: 1, Of: "ingest"},
	} {
		passFirstQuarantine(t, store, key)
		grant(t, store, key, "a", role)
	}
	passFirstQuarantine(t, store, "team:Invoices")
	job, err := leaderelection.New(store, leaderelection.NewConfig("team:Invoices"), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	_, err = job.Once(t.Context(), time.Hour, func(context.Context) error { return nil })
	must.Succeed(t, err)
}

// passFirstQuarantine plays a term with a short lease, because a new election can wait for one TTL.
func passFirstQuarantine(t *testing.T, store contract.Store, key string) {
	bid := contract.Bid{Candidate: contract.Candidate{Key: key, ID: "first", TTL: leaderelection.MinLockTTL}, Claim: "first"}
	await(t, "the first term of "+key, func() bool {
		state, err := store.Acquire(t.Context(), bid)
		must.Succeed(t, err)
		return state.Verdict == contract.Granted
	})
	// The embedded Redis's clock runs during a script, so its lock key can outlive the lease. The store
	// takes that key for another program's lock, but only from 2 ms after the lease's end.
	time.Sleep(bid.TTL + 10*time.Millisecond)
	await(t, "the end of that term", func() bool {
		state, err := store.Read(t.Context(), contract.Candidate{Key: key})
		must.Succeed(t, err)
		return state.Verdict == contract.Vacant
	})
}

// awaitRow waits until a dashboard shows an election in a condition, with its shards if it has any.
func awaitRow(t *testing.T, page string, election report.Status, want string) {
	t.Helper()
	events, err := (&http.Client{Timeout: testTimeout}).Get(page + "events")
	must.Succeed(t, err)
	defer events.Body.Close()
	type message struct {
		Rows []struct {
			Name      string
			Condition report.Condition
			Spread    *struct{}
		}
	}
	var got report.Condition
	for lines := bufio.NewScanner(events.Body); lines.Scan(); {
		data, ok := strings.CutPrefix(lines.Text(), "data: ")
		if !ok {
			continue
		}
		for _, row := range decode[message](t, data, json.Unmarshal).Rows {
			if row.Name == election.Election && (row.Spread != nil) == election.HasShards() {
				got = row.Condition
			}
		}
		if got.Name == want {
			return
		}
	}
	t.Fatalf("%s: got %q from the dashboard, want %s", election.Election, got, want)
}

// areCandidatesUnknown reports whether a dashboard says that an election's candidates are not listed.
func areCandidatesUnknown(t *testing.T, page, election string) bool {
	t.Helper()
	events, err := (&http.Client{Timeout: testTimeout}).Get(page + "events?election=" + election)
	must.Succeed(t, err)
	defer events.Body.Close()
	for lines := bufio.NewScanner(events.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), `"moreCandidates":`) {
			return strings.Contains(lines.Text(), `"candidatesUnknown":true`)
		}
	}
	t.Fatalf("got no status of %s from the dashboard", election)
	return false
}
