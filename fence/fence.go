// Package fence helps a resource reject late writes from earlier terms, using the term as a fencing
// token.
//
// No election can prevent a process from being paused between checking that it is the leader and
// writing. The write then arrives late, during another leader's term. Only the resource itself can
// reject such a write, by remembering the highest term it has seen and refusing writes with a lower
// one.
//
//	func work(ctx context.Context) error { // passed to Election.Once
//		return invoices.InTx(ctx, db, "invoices", func(tx *sql.Tx) error {
//			_, err := tx.ExecContext(ctx, "INSERT INTO invoices ...")
//			return err
//		})
//	}
//
// [SQL] protects writes made in database transactions, and package redisfence protects keys in
// Redis. Both take the term from the context and reject a late write with an error that matches
// [ErrStale]. The work's context carries the term, and so does its [leaderelection.LeaseContext],
// with which a write can finish during a stop. To protect another kind of resource, get the term with
// [Term] and report a late write with [StaleError].
//
// # Limitations
//
//   - A fence knows only the terms that it has seen. Late writes from the previous leader are
//     accepted until the new leader has presented its term. Start each term with a check, before
//     reading anything that the term's writes depend on.
//   - A fence does not stop programs or people that write without checking it.
//   - A fence does not order writes within one term, such as writes from two goroutines or a
//     command that a client sends twice.
//   - A fence protects only data in the same database, where the check and the write are atomic. A
//     fence in Redis cannot protect a table in PostgreSQL.
//   - Use each fence with only one election, because terms from different elections are not
//     comparable.
package fence

import (
	"context"
	"errors"
	"fmt"

	"example.com/leaderelection"
)

// ErrStale indicates that a write was rejected because the resource has seen a higher term, which
// means that another leader has been elected since. Use [errors.As] to get the [*StaleError] with
// both terms.
//
// Retrying cannot succeed, so the work function should return the error. Normally the work's term
// has already ended by then. If it has not, the higher term came from a different election that
// writes to the same resource, and [leaderelection.Election.Lead] returns the error to its caller.
var ErrStale = errors.New("fence: stale term: the resource has seen a higher term")

// ErrNoTerm indicates that nothing was written because the context carries no term.
var ErrNoTerm = errors.New("fence: the context carries no term: use the context that Lead passes to the work function, or call leaderelection.ContextWithTerm with the term in which this instance was elected")

// StaleError reports that a write was rejected because its term is lower than the highest term that
// the resource has seen. It matches [ErrStale].
type StaleError struct {
	Resource string // the name that the caller gave the resource
	Term     int64  // the term of the rejected write
	Highest  int64  // the highest term that the resource has seen
}

func (e *StaleError) Error() string {
	return fmt.Sprintf("fence: %q has seen term %d: refused a write of term %d", e.Resource, e.Highest, e.Term)
}

// Is reports whether target is [ErrStale], for use by [errors.Is].
func (e *StaleError) Is(target error) bool { return target == ErrStale }

// Term returns the term carried by ctx, such as the context that [leaderelection.Election.Lead]
// passes to the work function. It returns [ErrNoTerm] if ctx carries no term or carries 0, which is
// the term reported by an instance that is not the leader.
//
// Programs that use Start instead of Lead can create such a context with
// [leaderelection.ContextWithTerm]. Create the context once, when a unit of work starts, instead of
// before each write. Otherwise an instance that loses its lease and is elected again would finish
// the old term's work under the new term.
func Term(ctx context.Context) (int64, error) {
	term, ok := leaderelection.TermFromContext(ctx)
	if !ok || term <= 0 {
		return 0, ErrNoTerm
	}
	return term, nil
}
