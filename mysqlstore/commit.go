package mysqlstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"example.com/leaderelection/fence"
	"example.com/leaderelection/internal/sqlpool"
)

// Commit commits tx, if ctx's term is still the latest of the election. Use it in place of
// tx.Commit for all that a leader writes to the server on which the election lies.
//
// Then nothing of an earlier term is committed once a later one has begun, however long the
// earlier leader was paused, and wherever. A new leader sees all that earlier ones have committed.
//
// ctx is the one that Lead gives to its work, or one of [leaderelection.ContextWithTerm]. If the
// term is over, tx is rolled back, and the error is a *fence.StaleError (fence.ErrStale).
// fence.ErrNoTerm says that ctx carries no term.
//
// It takes four more round trips than tx.Commit. The check keeps the next term from beginning until the commit, a
// moment later; if this process is paused in between, the server ends the transaction after
// 5 seconds. Heartbeats are not held up, nor are other transactions of the same leader.
//
// That limit is a setting of the connection, which Commit takes back. It can't if the ctx of BeginTx ends during the
// commit itself. To rule that out, begin tx with context.WithoutCancel(ctx).
func (s *Store) Commit(ctx context.Context, tx *sql.Tx, election string) error {
	err := s.tables.check(ctx, tx, election)
	ctx = context.WithoutCancel(ctx) // or nobody would know whether it has committed
	// By a statement: tx.Commit would give the connection back with the limit.
	if err == nil {
		if _, err = tx.ExecContext(ctx, "COMMIT"); err != nil {
			err = fmt.Errorf("mysql: commit in a term of %q: %w", election, err)
		}
	}
	// All that follows fails only where the transaction has ended anyway, or there was no limit yet.
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	finish := tx.Commit
	if err != nil {
		_, _ = tx.ExecContext(ctx, "ROLLBACK") // the limit holds for as long as the lock
		finish = tx.Rollback
	}
	_, _ = tx.ExecContext(ctx, unlimit)
	_ = finish()
	return err
}

const (
	// No setting ends with the transaction, so the session's own value is put back.
	idle    = `/*M! @@session.idle_transaction_timeout *//*!80000 @@session.wait_timeout */`
	limit   = `SET @leader_idle = ` + idle + `, ` + idle + ` = 5`
	unlimit = `SET ` + idle + ` = @leader_idle, @leader_idle = NULL`
	// latest locks the row until tx ends. Whoever is to begin the next term writes it.
	latest = `SELECT term FROM leader_terms WHERE election = ? LOCK IN SHARE MODE`
)

func (t *tables) check(ctx context.Context, tx *sql.Tx, election string) error {
	var statement string
	err := sqlpool.InTerm(ctx, election, func(term *int64) (err error) {
		statement, err = t.in(ctx, tx, latest, []any{election}) // tx may have the only connection
		if err == nil {
			_, err = tx.ExecContext(ctx, limit)
		}
		if err == nil {
			err = tx.QueryRowContext(ctx, statement).Scan(term)
		}
		return explain(err)
	})
	if number(err) == overtaken { // MariaDB has rolled tx back, since the row is newer than its snapshot. Now it tells the term.
		again := sqlpool.InTerm(ctx, election, func(term *int64) error { return tx.QueryRowContext(ctx, statement).Scan(term) })
		if errors.Is(again, fence.ErrStale) {
			return again //nolint:wrapcheck // it says all
		}
	}
	return err //nolint:wrapcheck // as above
}
