package postgresstore

import (
	"context"
	"database/sql"
	"fmt"

	"example.com/leaderelection/internal/sqlpool"
)

// Commit commits tx if the term in ctx is still the election's latest term. Use it instead of
// tx.Commit for everything that a leader writes to the database that holds the election.
//
// Commit guarantees that no transaction of an earlier term commits after a later term has started,
// no matter where or for how long the earlier leader was paused. A new leader therefore sees
// everything that earlier leaders committed.
//
// The context must carry the term: pass the work's context, its [leaderelection.LeaseContext], the
// result of [leaderelection.ContextWithTerm], or a context derived from one of them. Otherwise the
// error is fence.ErrNoTerm.
//
// If a later term has started, Commit rolls tx back and returns a *fence.StaleError, which matches
// fence.ErrStale. At the REPEATABLE READ and SERIALIZABLE isolation levels it may return a
// serialization failure (SQLSTATE 40001) instead.
//
// The check costs one extra round trip, and takes a lock that prevents the next term from starting
// until tx has committed. If this process is paused while it holds the lock, PostgreSQL aborts the
// transaction after 5 seconds. The lock does not block heartbeats or the leader's other
// transactions. To take the lock, the transaction's user needs the privileges SELECT and UPDATE on
// leader_terms.
func (s *Store) Commit(ctx context.Context, tx *sql.Tx, election string) error {
	return commit(ctx, sqlTx{tx}, s.latestTermQuery(), election)
}

// CommitPgx is like [Store.Commit] for a native pgx transaction. Pass a pgx.Tx as tx.
func CommitPgx[R Row](ctx context.Context, s *Store, tx PgxTx[R], election string) error {
	return commit(ctx, tx, s.latestTermQuery(), election)
}

// Commit is like [Store.Commit], but needs no Store: it finds the election tables through the
// search_path of tx. If the tables are not in that search_path, nothing is committed.
func Commit(ctx context.Context, tx *sql.Tx, election string) error {
	return commit(ctx, sqlTx{tx}, selectLatestTerm, election)
}

// PgxTx is the subset of pgx.Tx that [CommitPgx] uses.
type PgxTx[R Row] interface {
	QueryRow(ctx context.Context, statement string, args ...any) R
	Commit(ctx context.Context) error
	Rollback(ctx context.Context) error
}

// Row is the subset of pgx.Row that [CommitPgx] uses.
type Row interface{ Scan(into ...any) error }

// sqlTx adapts a *sql.Tx to [PgxTx].
type sqlTx struct{ tx *sql.Tx }

func (t sqlTx) QueryRow(ctx context.Context, statement string, args ...any) *sql.Row {
	return t.tx.QueryRowContext(ctx, statement, args...)
}
func (t sqlTx) Commit(context.Context) error   { return t.tx.Commit() }
func (t sqlTx) Rollback(context.Context) error { return t.tx.Rollback() }

func commit[R Row](ctx context.Context, tx PgxTx[R], query, election string) error {
	if err := check(ctx, tx, query, election); err != nil {
		_ = tx.Rollback(context.WithoutCancel(ctx)) // fails only if the transaction has already ended
		return err
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("postgres: committing a fenced transaction for election %q: %w", election, err)
	}
	return nil
}

// latestTermQuery returns selectLatestTerm, qualified with the schema if the Store already knows
// it. Otherwise the query relies on the search_path: looking up the schema could deadlock, because
// the caller's transaction may hold the pool's only connection.
func (s *Store) latestTermQuery() string {
	if p := s.table.schema.Load(); p != nil {
		return p.qualify(selectLatestTerm)
	}
	return selectLatestTerm
}

// selectLatestTerm reads the election's term and locks its row until the transaction ends. The next
// term cannot start in the meantime, because starting a term updates that row.
const selectLatestTerm = `SELECT term, set_config('idle_in_transaction_session_timeout', '5s', true) FROM leader_terms WHERE key = $1 FOR SHARE`

func check[R Row](ctx context.Context, tx PgxTx[R], query, election string) error {
	return sqlpool.CheckTerm(ctx, election, func(term *int64) error {
		return explain(tx.QueryRow(ctx, query, encodeName(election)).Scan(term, new(string)))
	})
}
