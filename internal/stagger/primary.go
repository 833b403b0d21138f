package stagger

import (
	"context"
	"errors"
)

// selectIsStandby reads a system catalog, as the store's statements do, because Pgpool-II sends such
// a query to the primary. With a write_function_list, it would send pgx's own check to a standby.
const selectIsStandby = `SELECT pg_is_in_recovery() FROM pg_class LIMIT 1`

var errStandby = errors.New("server is in standby mode")

// These describe the types of package pgconn, which this module does not import.
type (
	pgConn[M any] interface {
		Exec(ctx context.Context, sql string) M
	}
	multiResultReader[R any] interface {
		NextResult() bool
		ResultReader() R
		Close() error
	}
	resultReader interface {
		NextRow() bool
		Values() [][]byte
	}
)

// RequirePrimary returns an error if a *pgconn.PgConn is connected to a standby. It is for [Validator].
func RequirePrimary[C pgConn[M], M multiResultReader[R], R resultReader](ctx context.Context, conn C) error {
	results := conn.Exec(ctx, selectIsStandby)
	hasRow := results.NextResult() && results.ResultReader().NextRow()
	isStandby := hasRow && string(results.ResultReader().Values()[0]) == "t"
	if err := results.Close(); err != nil {
		return err
	}
	if isStandby {
		return errStandby
	}
	return nil
}
