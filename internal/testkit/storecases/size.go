package storecases

import (
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/recordsize"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
)

// HoldsLargestRecord checks that a database stores, reads and replaces a record of the largest
// size, while the election's history and the leader's published details (see [register.Announcer])
// hold the longest texts that users can supply.
func HoldsLargestRecord(t *testing.T, database register.Register) {
	t.Helper()
	// JSON needs six bytes for each "&".
	key, long := "largest-"+strings.ToLower(rand.Text()), strings.Repeat("&", 1024)
	record := largestRecord(t, long)
	name := strings.Repeat("x", 1024)
	event := register.Event{Kind: "end", Term: record.Term, Holder: name, Host: name, By: name, To: name}
	entry, err := database.Load(t.Context(), key, register.Requester{})
	must.Succeed(t, err)
	for write := range 6 {
		change := register.Change{Record: record, Version: entry.Version, Stamped: true, Notify: []string{name}, Events: []register.Event{event}}
		_, swapped, err := database.Swap(t.Context(), key, change)
		if err != nil || !swapped {
			t.Fatalf("write %d: Swap = %t, %v; want the record written", write, swapped, err)
		}
		entry, err = database.Load(t.Context(), key, register.Requester{})
		must.Succeed(t, err)
		if entry.Address != long || !reflect.DeepEqual(entry.Sharded, record.Sharded) {
			t.Fatalf("write %d: Load returned another address, other members or another plan than Swap wrote", write)
		}
	}
	store := register.New(database)
	_, err = store.Inspect(t.Context(), key, 10)
	must.Succeed(t, err)
	lease := contract.Lease{Candidate: contract.Candidate{Key: key, InfoKey: key + ":info", ID: long, Hostname: long, Address: long, TTL: time.Hour}, Term: record.Term}
	must.Succeed(t, store.Announce(t.Context(), lease, time.Now()))
	must.Succeed(t, store.Retract(t.Context(), lease))
}

// LimitsRecords checks a database that could hold a record above [recordsize.Limit]. Every record
// that Swap accepts must load again, and a larger one must be refused without harm. The function
// pad stands for another program: it adds n spaces inside the JSON of the election's stored record.
func LimitsRecords(t *testing.T, database register.Register, pad func(key string, n int)) {
	t.Helper()
	const envelope = 1000 // a store may add fields to the record
	key := "limit-" + strings.ToLower(rand.Text())
	entry, err := database.Load(t.Context(), key, register.Requester{})
	must.Succeed(t, err)
	for _, size := range []int{recordsize.Limit - envelope, recordsize.Limit, recordsize.Limit + 1, envelope} {
		record := register.Record{Term: time.Now().UnixMicro(), Address: "x"}
		text, err := register.Marshal(record)
		must.Succeed(t, err)
		record.Address += strings.Repeat("x", size-len(text))
		want := entry.Address
		_, swapped, err := database.Swap(t.Context(), key, register.Change{Record: record, Version: entry.Version, Stamped: true})
		switch {
		case swapped && size <= recordsize.Limit:
			want = record.Address
		case size <= recordsize.Limit-envelope:
			t.Fatalf("%d bytes: Swap = %t, %v; want the record written", size, swapped, err)
		case err == nil || !strings.Contains(err.Error(), "larger than 4 MiB"):
			t.Fatalf("%d bytes: Swap = %t, %v; want an error that names the limit", size, swapped, err)
		}
		entry, err = database.Load(t.Context(), key, register.Requester{})
		if err != nil || entry.Address != want {
			t.Fatalf("%d bytes: Load returned an address of %d bytes and %v, want %d bytes", size, len(entry.Address), err, len(want))
		}
	}
	// The second round also exceeds the limit of the Redis script.
	for round := range 2 {
		pad(key, recordsize.Limit)
		_, err = database.Load(t.Context(), key, register.Requester{})
		if _, isPermanent := errors.AsType[*contract.ConfigurationError](err); !isPermanent {
			t.Fatalf("round %d: Load of a huge record returned %v, want a ConfigurationError", round, err)
		}
	}
}

// largestRecord returns the record of a group with a plan, whose JSON has recordsize.Max bytes.
func largestRecord(t *testing.T, name string) register.Record {
	t.Helper()
	const members, shards = 500, 10_000
	group := &contract.Sharded{Sharding: contract.Sharding{Shards: shards}}
	for n := range members {
		id := fmt.Sprintf("orders-ingest-worker-7d9f8b6c5d-%014d", n)
		group.Members = append(group.Members, id)
		group.Details = append(group.Details, contract.Member{ID: id, Report: contract.Report{Run: "run"}, Planned: true})
	}
	owners := make([]rune, shards)
	for shard := range owners {
		owners[shard] = 'a' + rune(shard%members)
	}
	group.Plan = &contract.Plan{Members: group.Members, Owners: string(owners)}
	record := register.Record{Term: time.Now().UnixMicro(), Holder: name, Host: name, Address: name, Sharded: group}
	text, err := register.Marshal(record)
	must.Succeed(t, err)
	group.Details[0].Run += strings.Repeat("x", recordsize.Max-len(text))
	return record
}
