package storetest

import (
	"encoding/json"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// database is one promise of a Register, tested on one database.
type database struct {
	testing.TB
	open func() register.Register // a new one for each process
}

// written is an entry, and the two moments between which it was written or loaded.
type written struct {
	register.Entry
	sent, received time.Time
}

func (d *database) load(r register.Register, key string) written {
	d.Helper()
	sent := time.Now()
	entry, err := r.Load(d.Context(), key, register.Asker{})
	if err != nil {
		d.Fatalf("Load: %v", err)
	}
	return written{entry, sent, time.Now()}
}

func (d *database) swap(r register.Register, key string, change register.Change) (written, bool) {
	d.Helper()
	sent := time.Now()
	entry, swapped, err := r.Swap(d.Context(), key, change)
	if err != nil {
		d.Fatalf("Swap: %v", err)
	}
	return written{entry, sent, time.Now()}, swapped
}

// write swaps a change that nobody competes with.
func (d *database) write(r register.Register, key string, change register.Change) written {
	d.Helper()
	now, swapped := d.swap(r, key, change)
	if !swapped {
		d.Fatalf("Swap of the present version %q was refused: now it is %q", change.Version, now.Version)
	}
	return now
}

// is expects an entry to have the record and the version of another.
func (d *database) is(what string, got, want register.Entry) {
	d.Helper()
	if got, want := textOf(got.Record), textOf(want.Record); got != want {
		d.Errorf("%s: the record is\n%s\nwant\n%s", what, got, want)
	}
	if got.Version != want.Version {
		d.Errorf("%s: the version is %q, want %q", what, got.Version, want.Version)
	}
}

// textOf is the same for equal records, also where a time has changed its zone's name.
func textOf(record register.Record) string {
	record.Place = "" // which a Register may set
	text, err := json.Marshal(record)
	return fmt.Sprint(string(text), err)
}

// replace is a change that replaces an entry.
func replace(e written, term int64) register.Change {
	return register.Change{Record: register.Record{Term: term}, Version: e.Version}
}

func unknownElectionHasNoRecord(d *database) {
	r, key := d.open(), newKey()
	none := d.load(r, key)
	if none.Version == "" {
		d.Errorf("there is no version, so nobody can write the first record")
	}
	d.is("an election that nobody has written of", none.Entry, register.Entry{Version: none.Version})
	first := d.write(r, key, replace(none, 1))
	d.is("the first record", d.load(r, key).Entry, first.Entry)
}

// names are formats, with room for what makes them unique. Names of elections and instances are the user's
// business (F20, F36).
var names = []string{
	"%s", "%s2", "%s:2", "%s ", " %s", "{app}:lock:%s", "{%s}", "a}b:%s", "a{b:%s", "{}%s", "}{%s", "{{%s}}", "%s{", "{%s",
	"with spaces %s", "tab\tand\nnewline %s", `"quotes' and \backslash %s`, "%s:замок:鎖:🔒", "[[%s]]", "*?%s", "%%s%s", "nul\x00%s",
}

// recordsSurviveUnchanged, whatever the names in them, and however alike those of the elections are.
func recordsSurviveUnchanged(d *database) {
	writer, reader, key := d.open(), d.open(), newKey()
	moment := time.Date(2026, time.February, 3, 4, 5, 6, 789_012_345, time.UTC)
	written := map[string]register.Entry{}
	for _, format := range names {
		name := fmt.Sprintf(format, key)
		change := register.Change{Version: d.load(writer, name).Version, Stamped: true, Leads: true, Record: register.Record{
			Term: math.MaxInt64, Claim: name, Holder: name, Host: name, Priority: -7, Since: moment, TTL: 8760 * time.Hour,
			Lease: time.Minute, Quarantine: 1, SeenTerm: 1<<53 + 1, Stamp: 3,
			Orders: register.Orders{
				Asked: &contract.StepDown{By: name, To: name},
				Pause: &contract.Pause{By: name, Since: moment, Until: moment.Add(1)},
				Best:  &contract.Presence{ID: name, Priority: math.MaxInt32, Until: moment},
				Named: true, Heir: name, Reserved: moment,
			},
		}, Tell: []string{name}, Events: []register.Event{{Kind: "begin", Term: 1, Holder: name}}}
		now := d.write(writer, name, change)
		d.is("what Swap returns", now.Entry, register.Entry{Record: change.Record, Version: now.Version})
		written[name] = now.Entry
	}
	for name, entry := range written {
		d.is(fmt.Sprintf("what another process loads of %q", name), d.load(reader, name).Entry, entry)
	}
	if lister, ok := reader.(register.Lister); ok {
		d.lists(lister, written)
	}
}

// lists expects elections to be listed under names by which they are found.
func (d *database) lists(from register.Lister, written map[string]register.Entry) {
	d.Helper()
	listed, err := from.List(d.Context(), 0)
	if err != nil {
		d.Errorf("List: %v", err)
	}
	found := map[string]bool{}
	for name, record := range listed {
		if entry, ours := written[record.Holder]; ours {
			found[record.Holder] = true
			d.is(fmt.Sprintf("what is loaded of %q, as it is listed", name), d.load(d.open(), name).Entry, entry)
		}
	}
	if len(found) != len(written) {
		d.Errorf("of %d elections, %d are listed", len(written), len(found))
	}
}

// unknownFieldsSurvive, in the record and in what it contains.
func unknownFieldsSurvive(d *database) {
	writer, reader, key := d.open(), d.open(), newKey()
	later := func(n int) string { return fmt.Sprintf(`{"Later":{"N":%d}}`, n) }
	change := register.Change{Version: d.load(writer, key).Version, Stamped: true, Leads: true, Record: register.Record{
		Term: 1, Claim: "a", Holder: "a", Lease: time.Minute, Unknown: later(0),
		Orders: register.Orders{Asked: &contract.StepDown{By: "a", Unknown: later(1)}, Pause: &contract.Pause{By: "a", Unknown: later(2)}},
	}}
	d.write(writer, key, change)
	change.Record, change.Version = d.load(reader, key).Record, d.load(reader, key).Version
	d.write(reader, key, change)
	found := d.load(writer, key)
	if found.Asked == nil || found.Pause == nil {
		d.Fatalf("the record is %s", textOf(found.Record))
	}
	for n, left := range []string{found.Unknown, found.Asked.Unknown, found.Pause.Unknown} {
		if left != later(n) {
			d.Errorf("of %s, there is %q: write records by register.Marshal, and read them by register.Unmarshal", later(n), left)
		}
	}
}

// staleVersionIsRefused, nothing is written, and who was refused is told what is there.
func staleVersionIsRefused(d *database) {
	writer, late, key := d.open(), d.open(), newKey()
	none := d.load(late, key)
	first := d.write(writer, key, replace(none, 1))
	present := d.write(writer, key, replace(first, 2))
	for what, stale := range map[string]written{"that there is no record": none, "of the record before": first} {
		told, swapped := d.swap(late, key, replace(stale, 99))
		if swapped {
			d.Errorf("the version %s was swapped", what)
		}
		d.is("what is told who was refused", told.Entry, present.Entry)
		d.is("after a refusal", d.load(late, key).Entry, present.Entry)
	}
}

// versionsNeverRepeat, though the record does: a Swap that comes late must find that others
// have written since.
func versionsNeverRepeat(d *database) {
	r, key := d.open(), newKey()
	now, seen := d.load(r, key), map[string]bool{}
	for i := range 50 {
		if seen[now.Version] {
			d.Fatalf("after %d changes, the version is %q again", i, now.Version)
		}
		seen[now.Version] = true
		now = d.write(r, key, replace(now, int64(i%2)))
	}
}

// oneOfManySwapsWins of those that are sent at once.
func oneOfManySwapsWins(d *database) {
	key, registers := newKey(), make([]register.Register, 8)
	for i := range registers {
		registers[i] = d.open()
	}
	for range 20 {
		before := d.load(registers[0], key)
		var wg sync.WaitGroup
		var mu sync.Mutex
		var winners []register.Entry
		for i, r := range registers {
			wg.Go(func() {
				now, swapped, err := r.Swap(d.Context(), key, replace(before, int64(i)))
				mu.Lock()
				defer mu.Unlock()
				switch {
				case err != nil:
					d.Errorf("Swap: %v", err)
				case swapped:
					winners = append(winners, now)
				case now.Version == before.Version:
					d.Errorf("who was refused is told of the version that was replaced")
				}
			})
		}
		wg.Wait()
		if len(winners) != 1 {
			d.Fatalf("of %d Swaps of the same version, %d were written, want 1", len(registers), len(winners))
		}
		d.is("after many Swaps at once", d.load(registers[0], key).Entry, winners[0])
	}
}

// ageCountsFromTheLastStamp, by whomever it was written, and goes on through other changes.
// A server without a clock tells a negative one.
func ageCountsFromTheLastStamp(d *database) {
	writer, other, key := d.open(), d.open(), newKey()
	now := d.load(writer, key)
	for range 2 {
		change := replace(now, 1)
		change.Stamped = true
		stamped := d.write(writer, key, change)
		isOld := func(what string, e written) {
			d.Helper()
			least, most := e.sent.Sub(stamped.received)-grain, e.received.Sub(stamped.sent)+grain
			if e.Age >= 0 && (e.Age < least || e.Age > most) {
				d.Errorf("%s: the age is %v, want %v to %v, since the last Stamped change", what, e.Age, max(0, least), most)
			}
		}
		isOld("after a Stamped change", stamped)
		for range 3 {
			time.Sleep(pause)
			now = d.load(other, key)
			isOld("loaded", now)
			now = d.write(other, key, replace(now, 2))
			isOld("after another change", now)
		}
	}
}

// onlyAStampClearsSuspicion: a server that may have lost a record goes on to say so, until a
// rule has taken it into account.
func onlyAStampClearsSuspicion(d *database) {
	r, key := d.open(), newKey()
	none := d.load(r, key)
	other := d.write(r, key, replace(none, 1))
	if none.Memory != register.Forever && other.Memory == register.Forever {
		d.Errorf("before the first Stamped change, the memory has grown from %v to for ever", none.Memory)
	}
	change := replace(other, 2)
	change.Stamped = true
	stamped := d.write(r, key, change)
	for what, e := range map[string]written{
		"after a Stamped change": stamped, "loaded": d.load(d.open(), key), "after another change": d.write(r, key, replace(stamped, 3)),
	} {
		if e.Memory != register.Forever {
			d.Errorf("%s: the memory is %v, want for ever", what, e.Memory)
		}
	}
}
