package postgresstore

import (
	"context"
	"database/sql"

	"example.com/leaderelection/internal/sqlpool"
)

// CurrentStamp is the SQL expression for the server column of a row that this server has confirmed.
const CurrentStamp = currentStamp

// UpsertCandidates is the statement that writes the member list.
const UpsertCandidates = upsertCandidates

// NewRegister returns the register that underlies a Store.
var NewRegister = newTable

// Reload is the load that a watch performs after a notification.
var Reload = (*table).reload

// Check is the first half of Commit.
func Check(ctx context.Context, tx *sql.Tx, election string) error {
	return check(ctx, sqlTx{tx}, selectLatestTerm, election)
}

// RenameListener changes the application_name of the listening connection, as a pooler may.
func RenameListener(t *table) {
	listen := t.listen
	t.listen = func(ctx context.Context, name string, heard func(string)) error {
		return listen(ctx, name+" - 127.0.0.1:50000", heard)
	}
}

// InterruptIsSubscribed makes the IsSubscribed method succeed only at its third attempt.
func InterruptIsSubscribed(t *table) {
	attempts := 0
	t.listening.Send = func(context.Context, []member, []bool) error {
		attempts++
		if attempts <= 2 {
			return sqlpool.ErrInterrupted
		}
		return nil
	}
}
