package register

import (
	"context"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/listing"
)

// A Leaver is a [Bookkeeper] that can remove a candidate from the member list before its entry
// expires. With any other Bookkeeper, an instance that has stopped stays listed for [Asker.For].
//
// Leave is not called for the entry of the bid that won the lease, so that an uncontended lock costs
// no further request. The Register should remove that entry with the grant, or when the candidate's
// watch is canceled.
type Leaver interface {
	// Leave removes a candidate that has left the election from the member list. The priorities are
	// those of its recent Askers, for a Register that lists each priority separately. Another
	// instance can have the same id, so a later Load must list that id again.
	Leave(ctx context.Context, key, id string, priorities []int) error
}

// load calls Register.Load, and records the entry that the call adds to the member list.
func (s *Store) load(ctx context.Context, r request) (Entry, error) {
	entry, err := s.register.Load(ctx, r.key, r.by)
	mayBeListed := r.by.ID != "" && !r.by.Unlisted && !errkind.IsPermanent(err)
	if leaver, ok := s.register.(Leaver); ok && mayBeListed {
		member := listing.Member{Store: leaver, Key: r.key, ID: r.by.ID}
		listing.From(ctx).Add(member, r.by.Priority, r.by.For, err != nil)
	}
	return entry, err
}
