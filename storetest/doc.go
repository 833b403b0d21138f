// Package storetest tests databases that keep elections, as [testing/fstest] tests file
// systems.
//
// # Adding a database
//
// Write a [register.Register]: one value for each election, with compare-and-swap. That
// takes some hundred lines. [register.New] makes a [contract.Store] of it, which has
// the rules. Then test both:
//
//	func TestRegister(t *testing.T) {
//		storetest.RunRegister(t, func(t *testing.T) register.Register { return mydb.New(connect(t)) })
//	}
//
//	func TestStore(t *testing.T) {
//		storetest.Run(t, func(t *testing.T) contract.Store { return register.New(mydb.New(connect(t))) })
//	}
//
//	func TestLoss(t *testing.T) {
//		open := func(t *testing.T) contract.Store { return register.New(mydb.New(connect(t))) }
//		storetest.SurvivesLoss(t, open, func(t *testing.T, key string) { deleteRecord(t, key) })
//	}
//
// Begin with [RunRegister]. It tests each sentence of the contract by itself, so its
// failures are the easier ones to understand. [Run] then holds whole elections. The rules are the same
// over each database, and have tests of their own.
//
// Don't leave out [SurvivesLoss]. A Register that always says Memory: register.Forever, as the one
// in memory does, passes all other tests. It has two leaders as soon as its server loses a record.
//
// # Each candidate is a process
//
// The function open is called for each candidate that a test needs, and once for the
// operator or onlooker. It returns a new Store, or Register, over the same database. Those
// may share a client or a pool of connections, but nothing that they have learned.
//
// The database may hold other elections. Each subtest chooses new names, with "storetest"
// and a random part in them. The leases that it leaves behind end within half a minute.
//
// # What it proves
//
// Each subtest is named for the promise that it tests. Some are skipped where the database
// can't do what they test: wake followers, or tell who listens.
//
// No subtest depends on how fast the machine is. A call is executed at some moment between
// its sending and its answer. So a lease certainly stands until TTL after its renewal was sent.
//
// # What it can't prove
//
//   - That no lease is forgotten when the database goes back to older data. Promote a replica
//     that lags, and restore a backup, in tests of your own.
//   - That ages are told by the server's clock. On one machine all clocks are the same.
package storetest
