package register

import "example.com/leaderelection/contract"

// A Rule decides how an election responds to a request. It returns the change to write, or nil for
// none, and the verdict that applies once the change is written.
//
// Deprecated: The rules are a detail of [Store], which applies them. Use [New] and call the methods
// of the Store instead.
type Rule func(Entry) (*Change, contract.Verdict, error)

// Acquire returns the rule that handles a request for the lease. The absent argument is the ID of a
// candidate that is known to be gone, or "". The rule does not reserve the lease for that
// candidate.
//
// Deprecated: Use [Store.Acquire], which applies this rule.
func Acquire(bid contract.Bid, absent string) Rule {
	bid.Yield = contract.Yield{} // only Store can tell a candidate to wait
	return Rule(acquireRule(bid, absent))
}

// Follow returns the rule that a candidate applies after its request for the lease was refused.
//
// Deprecated: Use [Store.Acquire], which applies this rule.
func Follow(bid contract.Bid) Rule { return Rule(followRule(bid)) }

// Renew returns the rule that extends the lease l to a full TTL.
//
// Deprecated: Use [Store.Renew], which applies this rule.
func Renew(l contract.Lease) Rule { return Rule(renewRule(l)) }

// Release returns the rule that ends the lease l. If it withdraws a bid, sent is the record version
// that the bid passed to Swap.
//
// Deprecated: Use [Store.Release], which applies this rule.
func Release(l contract.Lease, end contract.End, sent string) Rule {
	return Rule(releaseRule(l, end, sent))
}

// Read is the rule that reports whether the lease is held or available.
//
// Deprecated: Use [Store.Read], which applies this rule.
func Read(e Entry) (*Change, contract.Verdict, error) { return readRule(e) }

// Steer returns the rule that carries out an admin request.
//
// Deprecated: Use [Store.Steer], which applies this rule.
func Steer(order contract.Order) Rule { return Rule(steerRule(order)) }

// Forget returns the rule that removes an election. An election that records the last run of a job
// is removed only if jobToo is true.
//
// Deprecated: Use [Store.Steer], which applies this rule.
func Forget(jobToo bool) Rule { return Rule(forgetRule(jobToo)) }
