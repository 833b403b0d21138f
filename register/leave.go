package register

import (
	"context"

	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/listing"
)

// load calls Register.Load, and records the entry that the call adds to the member list.
func (s *Store) load(ctx context.Context, r request) (Entry, error) {
	entry, err := s.register.Load(ctx, r.key, r.by)
	mayBeListed := r.by.ID != "" && !r.by.Unlisted && !errkind.IsPermanent(err)
	if leaver, ok := s.register.(listing.Leaver); ok && mayBeListed {
		member := listing.Member{Store: leaver, Key: r.key, ID: r.by.ID}
		listing.From(ctx).Add(member, r.by.Priority, r.by.For, err != nil)
	}
	return entry, err
}
