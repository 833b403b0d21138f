package pgxlisten

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/contract"
)

// OpenDB returns a database for [postgresstore.New] and [On] that opens its own connections, so that
// renewals don't wait for the pool. They use the pool's connection settings and its BeforeConnect
// and AfterConnect hooks, which may supply the password or select the schema.
//
// The pool's other hooks are not called, so the election ignores a schema that PrepareConn or
// BeforeAcquire selects. To use that schema, name it with [postgresstore.WithSchema]. Stop all
// instances before any change of their schema, because a rolling update would elect two leaders.
//
// OpenDB cannot copy the settings of a pool from pgxpool.New2, so every query then fails with a
// [contract.ConfigurationError]. Use stdlib.OpenDB2 with the pool's connection settings and hooks.
//
// Close the database after all elections have stopped. That does not close the pool.
func OpenDB(pool *pgxpool.Pool) *sql.DB {
	config := pool.Config()
	before := func(ctx context.Context, next *pgx.ConnConfig) error {
		if next.BuildFrontend == nil { // the config is not from ParseConfig, so pgx would panic
			return &contract.ConfigurationError{
				Problem: "pgxlisten.OpenDB cannot copy the settings of a pool from pgxpool.New2",
				Remedy: "use stdlib.OpenDB2 with the pool's hooks and its URL without pool_ parameters, " +
					"or create the pool with pgxpool.New or NewWithConfig",
			}
		}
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
