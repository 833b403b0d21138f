package leaderelection

import (
	"context"
	"slices"
	"sync"

	"example.com/leaderelection/contract"
)

// A lease that was led by is released. A bid is withdrawn: nobody has led by it, and it may never have
// been granted. Store.Release does both.

// unconfirmed are bids whose outcome is unknown. Each may have been granted, or may still be: a lease
// that nobody leads by, and that keeps everybody out for its whole length (F06). A frozen store executes
// them when it wakes, long after the first withdrawal has failed too. So they are kept until a
// withdrawal is answered.
type unconfirmed struct {
	mu          sync.Mutex
	bids        []contract.Bid // the oldest first
	withdrawing int            // bids that are not in the list, since their withdrawal is under way
}

// unconfirmedLimit is how many are kept. An older lease has most likely ended.
const unconfirmedLimit = 8

func (u *unconfirmed) keep(bid contract.Bid) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.bids = append(u.bids, bid)
	u.bids = u.bids[max(0, len(u.bids)-unconfirmedLimit):]
}

func (u *unconfirmed) include(claim string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.ContainsFunc(u.bids, func(bid contract.Bid) bool { return bid.Claim == claim })
}

// take returns the oldest bids: so many that at most that number is being withdrawn.
func (u *unconfirmed) take(most int) []contract.Bid {
	u.mu.Lock()
	defer u.mu.Unlock()
	n := min(len(u.bids), max(0, most-u.withdrawing))
	taken := u.bids[:n:n]
	u.bids = u.bids[n:]
	return taken
}

// withdrawal counts as under way until ended is called. After an error, the bid is kept.
func (u *unconfirmed) withdrawal(bid contract.Bid) (ended func(error)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.withdrawing++
	return func(err error) {
		if err != nil {
			u.keep(bid)
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		u.withdrawing--
	}
}

// withdraw withdraws a bid, and does not wait for the answer.
func (c *candidacy) withdraw(bid contract.Bid) {
	ended := c.unconfirmed.withdrawal(bid)
	c.background.Go(func() { ended(c.releaseOnce(context.Background(), leaseOf(bid), unused, c.timing.withdrawalTimeout())) })
}

// withdrawLate withdraws a bid that was granted after it had been abandoned. It waits, and uses the bid's own open call.
func (c *candidacy) withdrawLate(bid contract.Bid) {
	ctx, cancel := c.machine.WithTimeout(context.Background(), c.timing.withdrawalTimeout())
	defer cancel()
	ended := c.unconfirmed.withdrawal(bid)
	ended(c.store.Release(ctx, leaseOf(bid), unused))
}

// withdrawKept withdraws bids that are kept, so many at a time at the most.
func (c *candidacy) withdrawKept(most int) {
	for _, bid := range c.unconfirmed.take(most) {
		c.withdraw(bid)
	}
}

// leaseOf is what may have become of a bid. Nobody knows its term.
func leaseOf(bid contract.Bid) contract.Lease {
	return contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim}
}

var unused = contract.End{Reason: contract.ReasonUnused}
