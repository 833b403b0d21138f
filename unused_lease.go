package leaderelection

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/machine"
)

// This file releases leases under which no work runs, and which would block all candidates until they
// expire: that of a bid whose outcome is unknown, that of an earlier term, and that of a dead leader.

// unconfirmed holds bids whose outcome is unknown. Each may have been granted, or may be granted
// later, creating an unused lease that blocks all candidates for a whole LockTTL (F06 in
// docs/design/failures.md). A bid is kept until it has been withdrawn successfully, because a
// frozen store can execute it when it resumes, long after the first attempt to withdraw it has
// failed.
//
// A bid is withdrawn with Store.Release, the same call that releases a lease.
type unconfirmed struct {
	mu          sync.Mutex
	bids        []contract.Bid // oldest first
	withdrawing int            // withdrawals in progress, whose bids are not in the list
}

// unconfirmedLimit is the maximum number of unconfirmed bids to keep. If an older bid was granted,
// its lease has most likely expired.
const unconfirmedLimit = 8

func (u *unconfirmed) add(bid contract.Bid) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.bids = append(u.bids, bid)
	u.bids = u.bids[max(0, len(u.bids)-unconfirmedLimit):]
}

func (u *unconfirmed) contains(claim string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.ContainsFunc(u.bids, func(bid contract.Bid) bool { return bid.Claim == claim })
}

// take removes and returns the oldest unconfirmed bids (lease requests whose outcome is unknown) so
// that the caller can withdraw them. It returns at most limit bids, minus the number of withdrawals
// that are already in progress.
func (u *unconfirmed) take(limit int) []contract.Bid {
	u.mu.Lock()
	defer u.mu.Unlock()
	n := min(len(u.bids), max(0, limit-u.withdrawing))
	taken := u.bids[:n:n]
	u.bids = u.bids[n:]
	return taken
}

// startWithdrawal records that a bid (a request for the lease) is being withdrawn. The caller must
// pass the result of the withdrawal to the returned function. If the result is an error, the bid is
// put back in the list for another attempt.
func (u *unconfirmed) startWithdrawal(bid contract.Bid) (done func(error)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.withdrawing++
	return func(err error) {
		if err != nil {
			u.add(bid)
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		u.withdrawing--
	}
}

// withdraw cancels a request for the lease in the background, by releasing any lease that the
// request may have been granted.
func (c *candidacy) withdraw(bid contract.Bid) {
	done := c.unconfirmed.startWithdrawal(bid)
	c.background.Go(func() {
		done(c.releaseOnce(context.Background(), leaseOf(bid), endUnused, c.timing.WithdrawalTimeout()))
	})
}

// withdrawLate releases a lease that was granted after the candidate had stopped waiting for the
// response. It blocks until the store call returns. It takes none of the slots that limit
// concurrent store calls, because its caller still holds the slot of the original request.
func (c *candidacy) withdrawLate(bid contract.Bid) {
	ctx, cancel := c.requestContext(context.Background(), c.timing.WithdrawalTimeout())
	defer cancel()
	done := c.unconfirmed.startWithdrawal(bid)
	done(c.store.Release(ctx, leaseOf(bid), endUnused))
}

// withdrawPending starts withdrawing the requests for the lease whose outcome is unknown. It keeps
// the number of concurrent withdrawals within limit.
func (c *candidacy) withdrawPending(limit int) {
	for _, bid := range c.unconfirmed.take(limit) {
		c.withdraw(bid)
	}
}

// leaseOf returns the lease that a bid may have been granted. Its term is unknown, and left zero.
func leaseOf(bid contract.Bid) contract.Lease {
	return contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim}
}

var endUnused = contract.End{Reason: contract.ReasonUnused}

// releaseOwn releases this instance's previous lease if the store still holds it after it should
// have expired, and reports whether it did. That happens when a frozen store resumes and executes
// an old renewal; the revived lease would block all candidates (F06 in docs/design/failures.md).
//
// releaseOwn never releases the lease before its original expiry time, because a program that only
// checks IsLeader or uses callbacks relies on that time to stop its work.
func (c *candidacy) releaseOwn(ctx context.Context, held contract.Lease) (released bool) {
	last := c.bidder.lastTerm
	if last == nil || held.Claim != last.granted.Claim || c.clock().Mono < last.lease.Load().deadline.Plus(c.timing.Margin).Mono {
		return false
	}
	return c.releaseOnce(ctx, last.granted, contract.End{Reason: contract.ReasonExpired}, c.timing.Heartbeat) == nil
}

// processWatch detects the death of the leader's process if that process runs on this machine, so
// that a follower can take over without waiting for the lease to expire. See WithCrashTakeover.
type processWatch struct {
	lease  contract.Lease // the watched leader's lease
	dead   <-chan struct{}
	cancel context.CancelFunc
}

// watch returns a watch on the process that holds lease. It reuses w if the process is the same,
// and stops w otherwise.
func (w processWatch) watch(lease contract.Lease, m machine.Machine) processWatch {
	if w.dead != nil && lease.Process == w.lease.Process {
		w.lease = lease
		return w
	}
	w.stop()
	if lease.Process == "" {
		return processWatch{}
	}
	ctx, cancel := context.WithCancel(context.Background())
	dead := m.Watch(ctx, lease.Process)
	if dead == nil {
		cancel()
		return processWatch{}
	}
	return processWatch{lease, dead, cancel}
}

func (w processWatch) stop() {
	if w.cancel != nil {
		w.cancel()
	}
}

// sawDeath reports whether the leader's process is known to be dead.
func (w processWatch) sawDeath() bool { return isClosed(w.dead) }

// releaseDeadLeader releases the lease of a leader whose process has died. This is an ordinary
// release, so priorities, pauses and quarantines still apply, and even a delayed request cannot
// affect another lease. If the release fails, the candidate checks the process again after its next
// attempt to acquire the lease.
func (c *candidacy) releaseDeadLeader(ctx context.Context) {
	if !c.leaderProcess.sawDeath() {
		return
	}
	lease := c.leaderProcess.lease
	lease.Key, lease.InfoKey = c.candidate.Key, c.candidate.InfoKey
	c.leaderProcess.stop()
	c.leaderProcess = processWatch{}
	if c.releaseOnce(ctx, lease, contract.End{Reason: contract.ReasonDied}, c.timing.Heartbeat) == nil {
		c.log(slog.LevelInfo, "the leader's process died; released its lease", slog.String("leader", lease.ID), slog.Int64("term", lease.Term))
	}
}
