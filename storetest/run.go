package storetest

import (
	"testing"
	"testing/synctest"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// Run holds elections in a database. It calls open once for each candidate, and once for the
// operator or onlooker, with the subtest's t. Each time, open returns a new Store over the
// same database, since every process has one of its own.
//
// The subtests run in parallel. Run returns when all have ended, after some seconds.
func Run(t *testing.T, open func(t *testing.T) contract.Store) {
	t.Helper()
	run(t, open, func(t *testing.T, test func(*testing.T)) { test(t) })
}

// RunInBubble is Run with each subtest in a [synctest] bubble, where waiting takes no time.
// It is for databases in memory that read time.Now, and whose goroutines, channels and
// timers, if they have any, are made by open.
func RunInBubble(t *testing.T, open func(t *testing.T) contract.Store) {
	t.Helper()
	run(t, open, synctest.Test)
}

// run adds a level of subtests. Parallel ones end before their parent does, so the caller
// can close after Run what open shares.
func run(t *testing.T, open func(*testing.T) contract.Store, in func(*testing.T, func(*testing.T))) {
	t.Run("Store", func(t *testing.T) {
		for _, promise := range promises {
			t.Run(promise.name, func(t *testing.T) {
				t.Parallel()
				in(t, func(t *testing.T) {
					promise.check(&trial{TB: t, open: func() contract.Store { return open(t) }})
				})
			})
		}
	})
}

// KeepsUnknownFields tests that a Register keeps the fields that later versions will add to what it
// stores: see register.Marshal. [RunRegister] leaves it out, since a Register that was written for
// v0.1.0 may lose them.
func KeepsUnknownFields(t *testing.T, open func(t *testing.T) register.Register) {
	t.Helper()
	t.Run("KeepsUnknownFields", func(t *testing.T) {
		unknownFieldsSurvive(&database{TB: t, open: func() register.Register { return open(t) }})
	})
}

// RunRegister tests a Register by itself: each sentence of its contract. As with [Run], open
// returns a new Register over the same database each time that it is called.
func RunRegister(t *testing.T, open func(t *testing.T) register.Register) {
	t.Helper()
	t.Run("Register", func(t *testing.T) {
		for _, promise := range registerPromises {
			t.Run(promise.name, func(t *testing.T) {
				promise.check(&database{TB: t, open: func() register.Register { return open(t) }})
			})
		}
	})
}

// promise is a sentence of a contract, and its test.
type promise[Trial any] struct {
	name  string
	check func(Trial)
}

var registerPromises = []promise[*database]{
	{"UnknownElectionHasNoRecord", unknownElectionHasNoRecord},
	{"RecordsSurviveUnchanged", recordsSurviveUnchanged},
	{"StaleVersionIsRefused", staleVersionIsRefused},
	{"VersionsNeverRepeat", versionsNeverRepeat},
	{"OneOfManySwapsWins", oneOfManySwapsWins},
	{"AgeCountsFromTheLastStamp", ageCountsFromTheLastStamp},
	{"OnlyAStampClearsSuspicion", onlyAStampClearsSuspicion},
	{"WatchTellsWhomItConcerns", watchTellsWhomItConcerns},
	{"HearsWhoWatches", hearsWhoWatches},
}

// promises are what elections need of their database. What the rules make of it is tested in package
// register, where it takes no time.
var promises = []promise[*trial]{
	{"OneLeaseThroughHandovers", oneLeaseThroughHandovers},
	{"LeaseEnds", leaseEnds},
	{"WatchersHear", watchersHear},
	{"ForgottenElectionBeginsAnew", forgottenElectionBeginsAnew},
}
