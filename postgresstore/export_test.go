package postgresstore

import (
	"context"
	"database/sql"
)

// Mine is what a row says that the server vouches for.
const Mine = mine

// NewRegister makes what a Store applies its rules to.
var NewRegister = newTable

// Look is what who watches does when it is told of a change.
var Look = (*table).look

// Check is the first half of Commit.
func Check(ctx context.Context, tx *sql.Tx, election string) error {
	return check(ctx, sqlTx{tx}, latest, election)
}

// RenameListener changes the application_name of the listening connection, as a pooler may.
func RenameListener(t *table) {
	listen := t.listen
	t.listen = func(ctx context.Context, name string, heard func(string)) error {
		return listen(ctx, name+" - 127.0.0.1:50000", heard)
	}
}
