package storetest

import (
	"context"
	"strings"
	"time"

	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// ctx is short for what every method here passes on.
type ctx = context.Context

// tampered is a Register in memory with some of it replaced.
type tampered struct {
	*memstore.Register
	names func(key string) string             // what becomes of an election's name
	finds func(register.Entry) register.Entry // whatever it is asked for
	swap  func(works *memstore.Register, ctx ctx, key string, change register.Change) (register.Entry, bool, error)
	watch func(works *memstore.Register, ctx ctx, key, id string, saw func(register.Entry))
}

func (r tampered) found(e register.Entry) register.Entry {
	if r.finds == nil {
		return e
	}
	return r.finds(e)
}

func (r tampered) Load(ctx ctx, key string, by register.Asker) (register.Entry, error) {
	if r.names != nil {
		key = r.names(key)
	}
	e, err := r.Register.Load(ctx, key, by)
	return r.found(e), err
}

func (r tampered) Swap(ctx ctx, key string, change register.Change) (e register.Entry, swapped bool, err error) {
	if r.names != nil {
		key = r.names(key)
	}
	if r.swap == nil {
		e, swapped, err = r.Register.Swap(ctx, key, change)
	} else {
		e, swapped, err = r.swap(r.Register, ctx, key, change)
	}
	return r.found(e), swapped, err
}

func (r tampered) Watch(ctx ctx, key, id string, saw func(register.Entry)) {
	if r.watch == nil {
		r.Register.Watch(ctx, key, id, saw)
	} else {
		r.watch(r.Register, ctx, key, id, saw)
	}
}

// defect makes a Register that works into one that doesn't.
type defect = func(works *memstore.Register) register.Register

// with is the defect of having that replaced.
func with(replaced tampered) defect {
	return func(works *memstore.Register) register.Register {
		r := replaced
		r.Register = works
		return r
	}
}

// changing is that of writing something else than was asked for.
func changing(alter func(*register.Change)) defect {
	return with(tampered{swap: func(works *memstore.Register, ctx ctx, key string, change register.Change) (register.Entry, bool, error) {
		alter(&change)
		return works.Swap(ctx, key, change)
	}})
}

// normalized is what a database that thinks it knows better makes of a name.
func normalized(name string) string { return strings.TrimSpace(strings.ReplaceAll(name, "\x00", "")) }

// fault is how a Register breaks a promise, and the subtests that must notice.
type fault struct {
	name     string
	in       defect
	caughtBy []string
}

var faults = []fault{
	{"KeepsElectionsInTheProcess", func(*memstore.Register) register.Register { return memstore.NewRegister() }, []string{"OneLeaseThroughHandovers"}},

	{"HasNoVersionOfNothing", with(tampered{finds: func(e register.Entry) register.Entry {
		if e.Term == 0 {
			e.Version = ""
		}
		return e
	}}), []string{"UnknownElectionHasNoRecord"}},

	{"ManglesNames", changing(func(change *register.Change) { change.Holder = normalized(change.Holder) }), []string{"RecordsSurviveUnchanged"}},

	{"MixesElections", with(tampered{names: normalized}), []string{"RecordsSurviveUnchanged"}},

	{"ComparesAndThenWrites", with(tampered{swap: func(works *memstore.Register, ctx ctx, key string, change register.Change) (register.Entry, bool, error) {
		now, err := works.Load(ctx, key, register.Asker{})
		if err != nil || now.Version != change.Version {
			return now, false, err
		}
		time.Sleep(time.Millisecond)
		now, err = works.Load(ctx, key, register.Asker{})
		change.Version = now.Version
		now, _, _ = works.Swap(ctx, key, change)
		return now, true, err
	}}), []string{"OneOfManySwapsWins", "OneLeaseThroughHandovers"}},

	{"WritesWhateverTheVersion", with(tampered{swap: func(works *memstore.Register, ctx ctx, key string, change register.Change) (register.Entry, bool, error) {
		now, _ := works.Load(ctx, key, register.Asker{})
		change.Version = now.Version
		return works.Swap(ctx, key, change)
	}}), []string{"StaleVersionIsRefused", "LeaseEnds"}},

	{"TakesTheRecordForItsVersion", with(tampered{
		finds: func(e register.Entry) register.Entry { e.Version = textOf(e.Record); return e },
		swap: func(works *memstore.Register, ctx ctx, key string, change register.Change) (register.Entry, bool, error) {
			now, _ := works.Load(ctx, key, register.Asker{})
			if change.Version == textOf(now.Record) {
				change.Version = now.Version
			}
			return works.Swap(ctx, key, change)
		},
	}), []string{"VersionsNeverRepeat"}},

	{"StampsEveryChange", changing(func(change *register.Change) { change.Stamped = true }), []string{"AgeCountsFromTheLastStamp"}},

	{"StampsNothingTwice", changing(func(change *register.Change) { change.Stamped = change.Stamped && len(change.Events) > 0 }), []string{"AgeCountsFromTheLastStamp", "LeaseEnds"}},

	{"HasAFastClock", with(tampered{finds: func(e register.Entry) register.Entry { e.Age *= 2; return e }}), []string{"AgeCountsFromTheLastStamp", "LeaseEnds"}},

	{"IsVouchedForByAnyChange", with(tampered{finds: func(e register.Entry) register.Entry {
		if e.Term == 0 {
			e.Memory = 0
		}
		return e
	}}), []string{"OnlyAStampClearsSuspicion"}},

	{"TellsNobodyButAtTheBeginning", with(tampered{watch: func(_ *memstore.Register, _ ctx, _, _ string, saw func(register.Entry)) { saw(register.Entry{}) }}), []string{"WatchTellsWhomItConcerns", "HearsWhoWatches", "WatchersHear"}},

	{"TellsOfRenewals", changing(func(change *register.Change) { change.Vacant = true }), []string{"WatchTellsWhomItConcerns"}},

	{"HearsTheDead", with(tampered{watch: func(works *memstore.Register, ctx ctx, key, id string, saw func(register.Entry)) {
		works.Watch(context.WithoutCancel(ctx), key, id, saw)
	}}), []string{"HearsWhoWatches"}},

	{"ForgetsTerms", changing(func(change *register.Change) {
		if change.Forgets {
			change.Record = register.Record{}
		}
	}), []string{"ForgottenElectionBeginsAnew"}},
}
