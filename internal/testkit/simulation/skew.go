package simulation

import (
	"context"
	"time"

	"example.com/leaderelection/register"
)

// skewed is the connection of a process whose clock is ahead of true time, which is the
// simulation's own clock. All processes read the same clock, so the connection instead shifts the
// times of the lease that the process writes and reads. That has the same effect on a server
// without a clock.
type skewed struct {
	connection
	ahead time.Duration
}

// Load implements register.Register.
func (s skewed) Load(ctx context.Context, key string, by register.Requester) (register.Entry, error) {
	entry, err := s.connection.Load(ctx, key, by)
	shift(&entry.Record, -s.ahead)
	return entry, err
}

// Swap implements register.Register.
func (s skewed) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	shift(&change.Record, s.ahead)
	entry, swapped, err := s.connection.Swap(ctx, key, change)
	shift(&entry.Record, -s.ahead)
	return entry, swapped, err
}

// Watch implements register.Watcher.
func (s skewed) Watch(ctx context.Context, key, id string, notify func(register.Entry)) {
	s.connection.Watch(ctx, key, id, func(entry register.Entry) {
		shift(&entry.Record, -s.ahead)
		notify(entry)
	})
}

// shift adds a duration to those times of the record's lease that are set.
func shift(r *register.Record, by time.Duration) {
	if r.Stamp != 0 {
		r.Stamp += by.Microseconds()
	}
	for _, t := range []*time.Time{&r.Since, &r.Expired} {
		if !t.IsZero() {
			*t = t.Add(by)
		}
	}
}
