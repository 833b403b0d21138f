package postgresstore_test

import (
	"context"
	"database/sql"

	"example.com/leaderelection"
	"example.com/leaderelection/postgresstore"
)

func ExampleStore_Commit() {
	var db, electionDB *sql.DB // two pools for the same database
	store := postgresstore.New(electionDB)
	election, err := leaderelection.New(store, leaderelection.NewConfig("scheduler"))
	if err != nil {
		return
	}

	_ = election.Lead(context.Background(), func(ctx context.Context) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback() // does nothing after a commit
		if _, err := tx.ExecContext(ctx, "UPDATE invoices SET state = 'due' WHERE state = 'open' AND due <= now()"); err != nil {
			return err
		}
		return store.Commit(ctx, tx, "scheduler")
	})
}
