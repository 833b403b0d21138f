package mysqlstore

import (
	"context"
	"database/sql"

	"example.com/leaderelection/internal/proof/sqltest"
	"example.com/leaderelection/register"
)

// NewRegister makes what a Store applies its rules to.
func NewRegister(db *sql.DB) register.Register { return newTables(db) }

// CheckCommit is the first half of Commit.
func CheckCommit(ctx context.Context, s sqltest.Seat, tx *sql.Tx) error {
	return s.Store.(*Store).tables.check(ctx, tx, s.Key)
}

// ComesAndGoes writes what a candidate does when it begins to watch, and when it stops.
func ComesAndGoes(ctx context.Context, db *sql.DB, key, id string) {
	t := newTables(db)
	t.attends(ctx, key, id)
	t.leave(ctx, key, id)
}

// Primary is true on a server that may elect.
const Primary = primary

// Sentence writes values into a statement.
var Sentence = sentence
