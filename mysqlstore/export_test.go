package mysqlstore

import (
	"context"
	"database/sql"

	"example.com/leaderelection/internal/sqlpool"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/register"
)

// NewRegister returns the register that underlies a Store.
func NewRegister(db *sql.DB) register.Register { return newTables(db) }

// WatcherOf returns the watcher that underlies s.
func WatcherOf(s *Store) register.Watcher { return s.tables }

// CheckCommit is the first half of Commit.
func CheckCommit(ctx context.Context, s sqltest.Fixture, tx *sql.Tx) error {
	return s.Store.(*Store).tables.check(ctx, tx, s.Key)
}

// IsRestoringTerm reports whether a repair of the term in ctx is running.
func IsRestoringTerm(ctx context.Context, s sqltest.Fixture) bool {
	return s.Store.(*Store).tables.isRestoringTerm(ctx, s.Key)
}

// MarkAsRestoring makes the Store act as if a repair of the term were running.
func MarkAsRestoring(s sqltest.Fixture, term int64) {
	s.Store.(*Store).tables.restoring.Store(electionTerm{election: s.Key, term: term}, nil)
}

// JoinAndLeave performs the writes of a candidate that starts and then stops watching.
func JoinAndLeave(ctx context.Context, db *sql.DB, key, id string) {
	t := newTables(db)
	t.join(ctx, key, id)
	_ = t.Leave(ctx, key, id, nil)
}

// NewInterruptedRegister returns a register whose joins and IsSubscribed calls succeed only at
// their third attempt.
func NewInterruptedRegister(db *sql.DB) sqltest.MemberList {
	t := newTables(db)
	t.joins.Send = interruptedTwice[int]()
	t.presences.Send = interruptedTwice[bool]()
	return t
}

func interruptedTwice[Out any]() sqlpool.Send[member, Out] {
	attempts := 0
	return func(context.Context, []member, []Out) error {
		attempts++
		if attempts <= 2 {
			return sqlpool.ErrInterrupted
		}
		return nil
	}
}

// Primary is the SQL condition for a server that can hold elections.
const Primary = primary

// Interpolate interpolates values into a statement.
var Interpolate = interpolate

// IsDropped reports whether the user of a session no longer exists.
var IsDropped = denials.IsDropped

// RegisterOf returns the register that underlies the fixture's Store.
func RegisterOf(s sqltest.Fixture) register.Register { return s.Store.(*Store).tables }

// NewRegisterWithoutFallback returns a register whose loads and writes fail if they cannot be shared.
func NewRegisterWithoutFallback(db *sql.DB) register.Register {
	t := newTables(db)
	never := func(error) bool { return false }
	t.loads.IsRejection = never
	t.writes.IsRejection = never
	t.termWrites.IsRejection = never
	return t
}

// AfterPartialWrite makes the Store's next write share its statement with a write that fails, and
// calls then before the record is read back.
func AfterPartialWrite(s sqltest.Fixture, then func()) {
	t := s.Store.(*Store).tables
	send := func(ctx context.Context, writes []write, results []writeResult) error {
		t.writes.Send = t.sendWrites
		t.termWrites.Send = t.sendWrites
		failing := writes[0]
		failing.key = "no such election"
		both := make([]writeResult, 2)
		err := t.sendWrites(ctx, []write{failing, writes[0]}, both)
		results[0] = both[1]
		then()
		return err
	}
	t.writes.Send = send
	t.termWrites.Send = send
}

// A Grant starts the next term of an election, if its entry has the given version.
type Grant struct{ Key, Version string }

// GrantTogether sends grants as one batch, and returns "yes", "no" or "maybe" for each of them.
func GrantTogether(ctx context.Context, db *sql.DB, term int64, grants ...Grant) ([]string, error) {
	writes := make([]write, len(grants))
	for i, g := range grants {
		change := register.Change{Record: register.Record{Term: term}, Version: g.Version, Stamped: true, Leads: true}
		writes[i] = write{key: g.Key, change: &change, record: "{}"}
	}
	results := make([]writeResult, len(writes))
	err := newTables(db).sendWrites(ctx, writes, results)
	outcomes := make([]string, len(results))
	for i, result := range results {
		switch {
		case result.isCertain:
			outcomes[i] = "yes"
		case result.mayBeWritten():
			outcomes[i] = "maybe"
		default:
			outcomes[i] = "no"
		}
	}
	return outcomes, err
}
