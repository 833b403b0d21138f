package storetest

import (
	"crypto/rand"
	"path"
	"strings"
	"sync"
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// A bucket is a Register that follows the package's guide for a database that has no clock and can
// only replace whole values, such as an object store. Its zero value makes no mistake.
type bucket struct {
	rename           func(key string) string // merges election names
	upserts          bool                    // Swap ignores the version if the record is missing
	loadHidesLoss    bool                    // Load reports Forever for any record
	updateHidesLoss  bool                    // a Swap that replaces a record acts as if it were Stamped
	refusalHidesLoss bool                    // a rejected Swap reports Forever for any record
	retries          bool                    // the client loses every other reply, and repeats the write

	mu      sync.Mutex
	objects map[string]register.Entry
	swaps   int
}

const (
	missingVersion = "missing"
	stampedPrefix  = "stamped-"
)

func (b *bucket) name(key string) string {
	if b.rename == nil {
		return key
	}
	return b.rename(key)
}

func (b *bucket) get(key string) register.Entry {
	if e, ok := b.objects[b.name(key)]; ok {
		return e
	}
	return register.Entry{Version: missingVersion, Age: -1}
}

func (b *bucket) Load(_ ctx, key string, _ register.Requester) (register.Entry, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.get(key)
	if b.loadHidesLoss && e.Version != missingVersion {
		e.Memory = register.Forever
	}
	return e, nil
}

func (b *bucket) Swap(_ ctx, key string, change register.Change) (register.Entry, bool, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.swaps++
	if b.retries && b.swaps%2 == 1 {
		b.put(key, change)
	}
	e, swapped := b.put(key, change)
	return e, swapped, nil
}

func (b *bucket) put(key string, change register.Change) (register.Entry, bool) {
	old := b.get(key)
	exists := old.Version != missingVersion
	if old.Version != change.Version && (exists || !b.upserts) {
		if b.refusalHidesLoss && exists {
			old.Memory = register.Forever
		}
		return old, false
	}
	e := register.Entry{Record: change.Record, Version: rand.Text(), Age: -1}
	wasStamped := strings.HasPrefix(change.Version, stampedPrefix)
	if change.Stamped || wasStamped || (b.updateHidesLoss && exists) {
		e.Version = stampedPrefix + e.Version
		e.Memory = register.Forever
	}
	if b.objects == nil {
		b.objects = map[string]register.Entry{}
	}
	b.objects[b.name(key)] = e
	return e, true
}

// checks returns all subtests by name, including SurvivesLoss, set up to run on the bucket.
func (b *bucket) checks() map[string]func(testing.TB) {
	all := checks(func(*memstore.Register) register.Register { return b })
	all["SurvivesLoss"] = func(t testing.TB) {
		survivesLoss(&storeTest{TB: t, open: func() contract.Store { return register.New(b) }}, func(key string) {
			b.mu.Lock()
			defer b.mu.Unlock()
			delete(b.objects, b.name(key))
		})
	}
	return all
}

func TestBucketPasses(t *testing.T) {
	for name, check := range new(bucket).checks() {
		if broken := failures(t, check); len(broken) > 0 {
			t.Errorf("a correct Register fails %s: %q", name, broken)
		}
	}
}

// The guide says that a client's retries are safe. The subtests of RunRegister are left out, because
// they assume that no reply is lost.
func TestElectionsWorkWhenTheClientRepeatsWrites(t *testing.T) {
	all := (&bucket{retries: true}).checks()
	for _, sub := range registerSubtests {
		delete(all, sub.name)
	}
	for name, check := range all {
		if broken := failures(t, check); len(broken) > 0 {
			t.Errorf("a Register that repeats writes fails %s: %q", name, broken)
		}
	}
}

func TestBrokenBucketIsCaught(t *testing.T) {
	for _, test := range []struct {
		name     string
		bucket   *bucket
		caughtBy string
	}{
		{name: "Upserts", bucket: &bucket{upserts: true}, caughtBy: "SurvivesLoss"},
		{name: "LoadHidesLoss", bucket: &bucket{loadHidesLoss: true}, caughtBy: "OnlyAStampClearsSuspicion"},
		{name: "UpdateHidesLoss", bucket: &bucket{updateHidesLoss: true}, caughtBy: "OnlyAStampClearsSuspicion"},
		{name: "RefusalHidesLoss", bucket: &bucket{refusalHidesLoss: true}, caughtBy: "OnlyAStampClearsSuspicion"},
		{name: "FoldsCase", bucket: &bucket{rename: strings.ToLower}, caughtBy: "RecordsSurviveUnchanged"},
		{name: "DropsDirectories", bucket: &bucket{rename: path.Base}, caughtBy: "RecordsSurviveUnchanged"},
		{name: "CleansPaths", bucket: &bucket{rename: path.Clean}, caughtBy: "RecordsSurviveUnchanged"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if len(failures(t, test.bucket.checks()[test.caughtBy])) == 0 {
				t.Errorf("%s passed, want a failure", test.caughtBy)
			}
		})
	}
}
