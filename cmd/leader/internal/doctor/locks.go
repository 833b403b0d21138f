package doctor

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"
)

const (
	// lockWaitSeconds is how long a transaction must hold a lock to count as blocking the election.
	// A leader also takes such a lock when it commits a transaction with the store's Commit method,
	// but holds it for only one round trip.
	lockWaitSeconds = 2

	// lockSampleInterval must exceed 100 ms, or InnoDB never refreshes its list of transactions.
	lockSampleInterval = 250 * time.Millisecond
)

// lockedTables are the tables whose rows a candidate must write to be elected. A candidate that is
// waiting for a row lock in the first table already holds a row lock in the second. Testing the
// tables in this order therefore finds the original lock holder rather than a blocked candidate.
var lockedTables = []string{"leader_terms", "leader_elections"}

// lockProbe finds the transactions that keep a candidate from writing a row of its election.
type lockProbe struct {
	// wait locks the row and releases it in the same request, so that a frozen doctor cannot keep it.
	// It reports whether the server gave up waiting for the lock.
	wait func(context.Context) (timedOut bool)

	// holders lists the transactions that wait is currently blocked on. It returns nothing if this
	// user is not allowed to see them.
	holders func(context.Context) []lockHolder
}

type lockHolder struct {
	process     int64  // the server's ID for the connection
	transaction string // distinguishes successive transactions of one connection
	client      string // the user and the application or host, if known

	// awaitsReplica reports whether a PostgreSQL transaction's commit is waiting for a synchronous
	// replica. It is NULL if that is unknown, because the server uses synchronous replicas but
	// hides the session's state from the doctor's user.
	awaitsReplica sql.NullBool
}

// run reports whether a lock blocks the election's row and, if known, which transaction holds that
// lock. It tries to lock the row, and samples the lock holders while it waits.
//
// A timeout alone is not conclusive, because a series of short transactions by a busy leader can
// also cause one. Those transactions stop when the leader's term ends, so they do not block the
// next election. If the holders are visible, run therefore requires that one transaction appear in
// every sample.
func (p lockProbe) run(ctx context.Context) (blocked bool, holder *lockHolder) {
	result := make(chan bool, 1)
	go func() { result <- p.wait(ctx) }()
	var constant []lockHolder
	for sampled := false; ; {
		select {
		case timedOut := <-result: // wait returns at the latest when ctx is canceled
			if timedOut && len(constant) > 0 {
				return true, &constant[0]
			}
			return timedOut && !sampled, nil
		case <-time.After(lockSampleInterval):
		}
		switch now := p.holders(ctx); {
		case len(now) == 0: // the probe is not waiting yet, or has stopped waiting
		case !sampled:
			constant, sampled = now, true
		default:
			constant = slices.DeleteFunc(constant, func(h lockHolder) bool { return !slices.Contains(now, h) })
		}
	}
}

// lockCause returns the finding and remedy for an election whose row is locked. killFormat is the
// statement that terminates a connection, with %d for its ID. findHint explains how an
// administrator can find a lock holder that this user cannot see.
func lockCause(table string, holder *lockHolder, killFormat, findHint string) cause {
	const locks = " holds a lock on this election in the table "
	if holder == nil {
		return cause{"another session" + locks + table, "as an administrator, find that session " + findHint + ", and end its transaction", recoversAutomatically}
	}
	return cause{
		fmt.Sprintf("process %d (%s)", holder.process, holder.client) + locks + table,
		"make that program commit or roll back. If it is hung, terminate its session as an administrator:\n" + fmt.Sprintf(killFormat, holder.process),
		recoversAutomatically,
	}
}
