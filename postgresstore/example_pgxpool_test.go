package postgresstore_test

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// openElectionDB opens separate connections with the pool's settings and hooks.
func openElectionDB(pool *pgxpool.Pool) *sql.DB {
	config := pool.Config()
	before := func(ctx context.Context, next *pgx.ConnConfig) error {
		if config.BeforeConnect == nil {
			return nil
		}
		*next = *next.Copy() // the hook may change RuntimeParams, which connections would share
		return config.BeforeConnect(ctx, next)
	}
	after := func(ctx context.Context, conn *pgx.Conn) error {
		if config.AfterConnect == nil {
			return nil
		}
		if err := config.AfterConnect(ctx, conn); err != nil {
			return errors.Join(err, conn.Close(ctx))
		}
		return nil
	}
	return stdlib.OpenDB(*config.ConnConfig, stdlib.OptionBeforeConnect(before), stdlib.OptionAfterConnect(after))
}

// A program that has a pgxpool.Pool gives the election its own connections. They need the pool's
// hooks, which may supply the password or select the schema. With pgxlisten.On, the connection for
// notifications uses those hooks too.
func Example_pgxpool() {
	var pool *pgxpool.Pool // the application's pool
	db := openElectionDB(pool)
	defer db.Close()
	_ = postgresstore.New(db, pgxlisten.On(db))
}
