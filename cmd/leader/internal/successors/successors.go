// Package successors finds the candidates that a step-down may name as its successor.
//
// The member list is not enough for that. A killed follower stays on the list until its entry
// expires, but most stores notice at once that its connection is gone, and refuse a step-down to it.
// The list cannot show that, because on Redis the check needs a permission that read-only users lack.
package successors

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"example.com/leaderelection/contract"
)

const (
	// endedTerm is lower than every term. The store checks the successor of a step-down for this
	// term, and then refuses the request without changing anything.
	endedTerm = -1

	maxConcurrent = 16
)

// Among returns those of ids that a step-down in the election would accept as its successor, in
// their order. It sends an admin request for each, so it needs the permissions of a step-down, and is
// too expensive to call for every election of a list. An ID that cannot be checked is kept.
func Among(ctx context.Context, store contract.Store, key string, ids []string) (accepted []string) {
	isRejected := make([]bool, len(ids))
	var checks errgroup.Group
	checks.SetLimit(maxConcurrent)
	for i, id := range ids {
		checks.Go(func() error {
			_, err := store.Administer(ctx, key, contract.AdminRequest{Kind: contract.RequestStepDown, To: id, Term: endedTerm})
			isRejected[i] = errors.Is(err, contract.ErrNotCandidate)
			return nil
		})
	}
	_ = checks.Wait() // no check returns an error
	for i, id := range ids {
		if !isRejected[i] {
			accepted = append(accepted, id)
		}
	}
	return accepted
}
