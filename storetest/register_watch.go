package storetest

import (
	"context"
	"time"

	"example.com/leaderelection/register"
)

// watching returns what a Register tells a candidate, or an onlooker. It skips the test
// where nobody is told anything.
func (d *database) watching(ctx context.Context, key, id string) <-chan register.Entry {
	d.Helper()
	saw, broke := make(chan register.Entry, 1000), make(chan error, 1)
	tell := func(e register.Entry) { saw <- e }
	switch r := d.open().(type) {
	case register.Watcher:
		r.Watch(ctx, key, id, tell)
	case register.Streamer:
		go func() { broke <- r.Stream(ctx, key, id, func() { tell(register.Entry{}) }, tell) }()
	default:
		d.Skip("the Register is no Watcher and no Streamer")
	}
	var first register.Entry
	select {
	case first = <-saw:
	case err := <-broke:
		d.Fatalf("a stream has not begun: %v", err)
	case <-time.After(patience):
		d.Fatalf("a watch has not begun within %v", patience)
	}
	if first.Version != "" {
		d.Errorf("a watch began with version %q, want the zero Entry: others may have been missed", first.Version)
	}
	return saw
}

func next(saw <-chan register.Entry, within time.Duration) (register.Entry, bool) {
	select {
	case entry := <-saw:
		return entry, true
	case <-time.After(within):
		return register.Entry{}, false
	}
}

// watchTellsWhomItConcerns, and nobody of renewals where the server has a clock. What it tells
// may get lost, but not always.
func watchTellsWhomItConcerns(d *database) {
	ctx, stop := context.WithCancel(d.Context())
	defer stop()
	for _, test := range []struct {
		what, id string
		change   register.Change
	}{
		{"who is named", "follower", register.Change{Tell: []string{"follower"}}},
		{"who follows, of a vacancy", "follower", register.Change{Vacant: true}},
		{"an onlooker", "", register.Change{Events: []register.Event{{Kind: "begin", Term: 1}}}},
	} {
		key := newKey() // or the change before may be told late, with what is there then
		if !d.tells(d.open(), key, test.change, d.watching(ctx, key, test.id)) {
			d.Errorf("the watch never tells %s", test.what)
		}
	}
}

func (d *database) tells(r register.Register, key string, change register.Change, saw <-chan register.Entry) bool {
	d.Helper()
	const tries = 5
	for try := range int64(tries) {
		before, err := r.Load(d.Context(), key, register.Asker{ID: "follower", For: patience}) // who follows has asked
		if err != nil {
			d.Fatalf("Load: %v", err)
		}
		renewal := d.write(r, key, register.Change{Version: before.Version, Stamped: true, Leads: true})
		change.Version, change.Term = renewal.Version, try+1
		now := d.write(r, key, change)
		for {
			entry, came := next(saw, patience/tries)
			if !came {
				break
			}
			if try == 0 && entry.Version == renewal.Version && entry.Age >= 0 { // later, the change before may be told late, with what is there then
				d.Errorf("the watch tells of a renewal")
			}
			if entry.Version == now.Version {
				d.is("what the watch tells", entry, now.Entry)
				return true
			}
		}
	}
	return false
}

// hearsWhoWatches, and nobody else, where that can be known.
func hearsWhoWatches(d *database) {
	ctx, stop := context.WithCancel(d.Context())
	defer stop()
	key := newKey()
	d.watching(ctx, key, "follower")
	other := d.open().(interface {
		Hears(ctx context.Context, key, id string) (bool, error)
	})
	hears := func(id string) bool {
		d.Helper()
		hears, err := other.Hears(d.Context(), key, id)
		if err != nil {
			d.Fatalf("Hears: %v", err)
		}
		return hears
	}
	if !hears("follower") {
		d.Errorf("a candidate that watches is said not to")
	}
	if hears("nobody") {
		d.Skip("the Register can't tell who watches")
	}
	stop()
	for deadline := time.Now().Add(patience); hears("follower"); time.Sleep(pause) {
		if time.Now().After(deadline) {
			d.Fatalf("%v after its watch has ended, a candidate is said to watch", patience)
		}
	}
}
