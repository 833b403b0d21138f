package mysqlstore

import (
	"context"
	"database/sql"

	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/register"
)

// NewRegister returns the register that underlies a Store.
func NewRegister(db *sql.DB) register.Register { return newTables(db) }

// CheckCommit is the first half of Commit.
func CheckCommit(ctx context.Context, s sqltest.Fixture, tx *sql.Tx) error {
	return s.Store.(*Store).tables.check(ctx, tx, s.Key)
}

// JoinAndLeave performs the writes of a candidate that starts and then stops watching.
func JoinAndLeave(ctx context.Context, db *sql.DB, key, id string) {
	t := newTables(db)
	t.join(ctx, key, id)
	t.removeMember(ctx, key, id)
}

// Primary is the SQL condition for a server that can hold elections.
const Primary = primary

// Interpolate interpolates values into a statement.
var Interpolate = interpolate

// IsDropped reports whether the user of a session no longer exists.
var IsDropped = denials.IsDropped
