package storecases

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// PagedRegister is a Register that lists its records in pages.
type PagedRegister interface {
	register.Register
	register.Lister
	register.Pager
}

const (
	day     = 24 * time.Hour
	age     = 10 * day
	expired = 210 // more than a page
	kept    = 20
)

// RemovesExpiredRecords fills an empty database with finished jobs, most of which have expired. It checks that no
// single page contains them all, and that a leader removes exactly the expired ones.
//
// If the database selects the expired records by its own clock, backdate must age all records by
// the given duration, and no page may contain a record that has not expired. Otherwise backdate
// must be nil.
func RemovesExpiredRecords(t *testing.T, database PagedRegister, backdate func(time.Duration)) {
	t.Helper()
	var want []string
	for i := range expired + kept {
		key, record := fmt.Sprintf("expired-%03d", i), register.Record{Term: 1, Run: &contract.Run{}, Stamp: time.Now().Add(-age).UnixMicro()}
		if i < kept {
			key, record.Keep = fmt.Sprintf("%c-kept-%03d", "az"[i%2], i), 30*day
			want = append(want, key)
		} else if i%2 == 0 {
			record.Keep = age - day
		}
		entry, err := database.Load(t.Context(), key, register.Requester{})
		must.Succeed(t, err)
		_, _, err = database.Swap(t.Context(), key, register.Change{Version: entry.Version, Record: record, Stamped: true})
		must.Succeed(t, err)
	}
	slices.Sort(want)
	if backdate != nil {
		if got := listPages(t, database); len(got) > 0 {
			t.Errorf("listed %d freshly written records, want none", len(got))
		}
		backdate(age)
	}

	listed := listPages(t, database)
	due := slices.DeleteFunc(slices.Clone(listed), func(key string) bool { return !strings.HasPrefix(key, "expired") })
	if len(due) != expired || backdate != nil && len(listed) != expired {
		t.Errorf("the pages have %d records, of which %d have expired; want %d expired, and no others if the database filters", len(listed), len(due), expired)
	}

	// Only a Store that has led scans. The store may first impose a quarantine.
	store := register.New(database)
	bid := contract.Bid{Candidate: contract.Candidate{Key: want[0], ID: "a", TTL: time.Second}, Claim: "first"}
	await.That(t, "a lease", func() bool {
		state, err := store.Acquire(t.Context(), bid)
		must.Succeed(t, err)
		return state.Verdict == contract.Granted
	})
	await.Success(t, "the removal of expired records", func() error {
		// Announce, which a leader calls in the background, also removes expired records.
		must.Succeed(t, store.Announce(t.Context(), contract.Lease{}, time.Now()))
		got, err := register.Elections(t.Context(), database)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("got %d elections, want only %q", len(got), want)
		}
		return err
	})
}

// listPages returns the keys of all pages.
func listPages(t *testing.T, database PagedRegister) (keys []string) {
	t.Helper()
	cursor := ""
	for range expired + kept {
		page, next, err := database.ListPage(t.Context(), 7*day, cursor)
		must.Succeed(t, err)
		if len(page) >= expired {
			t.Fatalf("a page has %d records, want fewer than %d", len(page), expired)
		}
		keys = slices.AppendSeq(keys, maps.Keys(page))
		cursor = next
		if cursor == "" {
			return keys
		}
	}
	t.Fatal("the listing never returned an empty cursor")
	return nil
}
