package postgresstore_test

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// This file compiles the example of docs/operations/passwords.md.
var _ = newPostgresStore

var currentLogin func(context.Context) (user, password string, err error)

func newPostgresStore(config *pgx.ConnConfig) *postgresstore.Store {
	db := stdlib.OpenDB(*config, stdlib.OptionBeforeConnect(func(ctx context.Context, next *pgx.ConnConfig) (err error) {
		next.User, next.Password, err = currentLogin(ctx)
		return err
	}))
	return postgresstore.New(db, pgxlisten.On(db))
}
