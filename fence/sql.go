package fence

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// DefaultTable is the table that [SQL] uses if its Table field is empty.
const DefaultTable = "fences"

// SQL is a fence stored in a SQL table. The table has one row per resource, which holds the highest
// term seen. It must be in the same database as the data that it protects. Create it with the
// statement returned by [SQL.Schema].
//
// SQL works with PostgreSQL 9.5 or newer (tested with version 15 and pgx), through any database/sql
// driver that accepts $1 placeholders. It is a plain value and is safe for concurrent use. The zero
// value uses [DefaultTable].
type SQL struct {
	// Table is the name of the table, optionally qualified with a schema, as in "app.fences".
	// Because the name is interpolated into statements, it may contain only lower-case letters,
	// digits and underscores.
	Table string
}

// InTx runs write in a transaction that commits only if the term in ctx is at least the highest
// term that the resource has seen. The fence is checked first, so no earlier term can change the
// data that write reads.
//
// InTx returns a [*StaleError], which matches [ErrStale], if the term is too low, and [ErrNoTerm]
// if ctx carries no term. It returns an error from write unchanged, and wraps errors from the
// database. If InTx returns an error or write panics, the transaction has been rolled back, except
// that a failed commit may still have taken effect.
//
// InTx blocks while another open transaction holds the lock on the same resource; see [SQL.Check].
// The transaction uses the database's default isolation level and is rolled back if ctx is
// canceled. For a different isolation level, start your own transaction and call Check.
func (s SQL) InTx(ctx context.Context, db *sql.DB, resource string, write func(tx *sql.Tx) error) error {
	if _, err := Term(ctx); err != nil {
		return err // fail early, without a round trip to the database
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("fence: starting a transaction for %q: %w", resource, err)
	}
	defer func() { _ = tx.Rollback() }() // does nothing after Commit
	if err := s.Check(ctx, tx, resource); err != nil {
		return err
	}
	if err := write(tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return fmt.Errorf("fence: committing the transaction for %q: %w", resource, err)
	}
	return nil
}

// Check verifies, inside the caller's transaction, that the term in ctx is at least the highest
// term that the resource has seen, and records it as the highest. It takes one round trip. If Check
// returns nil, the resource's row stays locked until tx ends, so no higher term can be recorded
// between the check and the commit.
//
// If Check returns an error, it has rolled back tx, so that a rejected write cannot be committed by
// mistake. It returns the same errors as [SQL.InTx].
//
// Check blocks while another transaction holds the row lock. That transaction can belong to a
// leader that was paused between its check and its commit, so set
// idle_in_transaction_session_timeout to less than you can afford to wait. After that timeout, the
// paused leader can no longer commit. Use SET LOCAL before Check, or the URL of a pool that only the
// work uses, because a setting for the role or the database also aborts other transactions.
//
// Under READ COMMITTED, the PostgreSQL default, a lower term always gets [ErrStale]. Under
// REPEATABLE READ and SERIALIZABLE, it gets a serialization failure (SQLSTATE 40001) instead if the
// higher term was committed after the first statement of tx took its snapshot. This is equally
// safe, and a retry returns ErrStale. At those levels, if two transactions of the current leader
// overlap, one of them also gets a serialization failure and must be retried.
//
// Transactions on the same resource are serialized, even those of a single leader. If that is too
// slow, use finer-grained resources. To avoid deadlocks, transactions that check several resources
// must always check them in the same order.
func (s SQL) Check(ctx context.Context, tx *sql.Tx, resource string) error {
	err := s.check(ctx, tx, resource)
	if err != nil {
		_ = tx.Rollback() // fails only if the transaction has already ended
	}
	return err
}

func (s SQL) check(ctx context.Context, tx *sql.Tx, resource string) error {
	table, err := s.table()
	if err != nil {
		return err
	}
	if resource == "" {
		return errors.New("fence: the resource name is empty: pass a name, such as that of the table being protected")
	}
	term, err := Term(ctx)
	if err != nil {
		return err
	}
	var highest int64
	if err := tx.QueryRowContext(ctx, advanceQuery(table), resource, term).Scan(&highest); err != nil {
		return fmt.Errorf("fence: checking term %d of %q in table %s: %w", term, resource, table, err)
	}
	if highest > term {
		return &StaleError{Resource: resource, Term: term, Highest: highest}
	}
	return nil
}

// advanceQuery returns a statement that locks the resource's row, sets its term to the higher of
// the stored and given terms, and returns that term. The statement writes the row even if the term
// is unchanged, because the alternatives don't work: SELECT ... FOR UPDATE would find no row to
// lock before the first term, and DO UPDATE ... WHERE would not return the existing term.
func advanceQuery(table string) string {
	return `INSERT INTO ` + table + ` AS fence (resource, term) VALUES ($1, $2)
ON CONFLICT (resource) DO UPDATE
	SET term = CASE WHEN fence.term > excluded.term THEN fence.term ELSE excluded.term END
RETURNING term`
}

// Schema returns a statement that creates the fence table if it does not exist, or an error if
// Table is not a valid name. Run the statement with your migrations. Running it on every instance
// at startup can fail, because IF NOT EXISTS is not atomic in PostgreSQL.
//
// Do not delete rows from the table: a resource without a row accepts any term.
func (s SQL) Schema() (string, error) {
	table, err := s.table()
	if err != nil {
		return "", err
	}
	return `CREATE TABLE IF NOT EXISTS ` + table + ` (
	resource TEXT PRIMARY KEY,
	term     BIGINT NOT NULL CHECK (term > 0)
)`, nil
}

// identifier matches the names that PostgreSQL neither case-folds nor truncates.
var identifier = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// table validates the table name and returns it quoted, because it could be an SQL keyword.
func (s SQL) table() (string, error) {
	name := cmp.Or(s.Table, DefaultTable)
	parts := strings.Split(name, ".")
	for _, part := range parts {
		if len(parts) > 2 || !identifier.MatchString(part) {
			return "", fmt.Errorf("fence: invalid table name %q: use at most 63 lower-case letters, digits and underscores, such as %q or %q", name, DefaultTable, "app."+DefaultTable)
		}
	}
	return `"` + strings.Join(parts, `"."`) + `"`, nil
}
