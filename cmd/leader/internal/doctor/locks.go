package doctor

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/internal/sqlpool"
)

const (
	// lockWaitSeconds is how long a transaction must hold a lock to count as blocking the election.
	// Commit holds one for a single round trip.
	lockWaitSeconds = 2

	// lockSampleInterval must exceed 100 ms, or InnoDB never refreshes its list of transactions.
	lockSampleInterval = 250 * time.Millisecond
)

// lockedTables are the tables whose rows a candidate must write to be elected. A candidate that waits
// for the first holds its row in the second, so this order finds the original holder.
var lockedTables = []string{"leader_terms", "leader_elections"}

// lockProbe finds the transactions that keep a candidate from writing a row of its election.
type lockProbe struct {
	// wait locks the row and releases it in the same request, so that a frozen doctor cannot keep it.
	// It reports whether the server gave up waiting for the lock.
	wait func(context.Context) (timedOut bool)

	// holders lists the transactions that wait is currently waiting for. It returns nothing if this
	// user may not see them.
	holders func(context.Context) []lockHolder
}

type lockHolder struct {
	process     int64  // the server's ID of the connection
	transaction string // distinguishes successive transactions of one connection
	client      string // the user and the application or host, as far as they are known
}

// run reports whether the row is blocked, and by whom if that is known. A busy leader's short
// transactions can starve the probe without blocking an election, since they end with the term. So
// only a holder that appears in every sample counts.
func (p lockProbe) run(ctx context.Context) (blocked bool, holder *lockHolder) {
	result := make(chan bool, 1)
	go func() { result <- p.wait(ctx) }()
	var constant []lockHolder
	for sampled := false; ; {
		select {
		case timedOut := <-result: // at the latest when ctx is canceled
			if timedOut && len(constant) > 0 {
				return true, &constant[0]
			}
			return timedOut && !sampled, nil
		case <-time.After(lockSampleInterval):
		}
		switch now := p.holders(ctx); {
		case len(now) == 0: // the probe is not waiting yet, or not any more
		case !sampled:
			constant, sampled = now, true
		default:
			constant = slices.DeleteFunc(constant, func(h lockHolder) bool { return !slices.Contains(now, h) })
		}
	}
}

// queryHolders returns the rows of a query for lockProbe.holders, or nothing if the query fails.
func queryHolders(ctx context.Context, db *sql.DB, query string, args ...any) (holders []lockHolder) {
	var h lockHolder
	_ = sqlpool.Rows(ctx, db, query, args, []any{&h.process, &h.transaction, &h.client}, func() { holders = append(holders, h) })
	return holders
}

// lockCause describes a blocked row. end is the statement that ends a connection, with %d for its
// ID. find says how an administrator finds a holder that this user cannot see.
func lockCause(table string, holder *lockHolder, end, find string) cause {
	const locks = " holds a lock on this election in the table "
	if holder == nil {
		return cause{"another session" + locks + table, "as an administrator, find that session " + find + ", and end its transaction", goesOn}
	}
	return cause{
		fmt.Sprintf("process %d (%s)", holder.process, holder.client) + locks + table,
		"have that program commit or roll back. If it hangs, end its session as an administrator:\n" + fmt.Sprintf(end, holder.process),
		goesOn,
	}
}
