package postgresstore

import (
	"context"
	"time"

	"example.com/leaderelection/register"
)

// subject is what a notification says: whom it concerns. It says no more, since anybody who may
// connect to the database can send one.
func subject(key, id string) string { return name(key) + "\n" + name(id) }

// everybody stands for all candidates of an election. No ID has this name.
const everybody = `"`

// watch is one call of Watch. What comes while it is busy is merged.
type watch struct {
	subject string
	told    chan struct{} // of a change that concerns it
	missed  chan struct{} // some, perhaps
}

// Watch is as register.Watcher says. One connection serves all elections.
func (t *table) Watch(ctx context.Context, key, id string, saw func(register.Entry)) {
	w := &watch{subject(key, id), make(chan struct{}, 1), make(chan struct{}, 1)}
	t.add(w)
	go func() {
		defer t.remove(w)
		defer t.leave(ctx, key, id)
		for {
			select {
			case <-ctx.Done():
				return
			case <-w.missed:
				t.enter(ctx, key, id)
				saw(register.Entry{})
			case <-w.told:
				saw(t.look(ctx, key))
			}
		}
	}()
}

// look returns the zero Entry if the database doesn't answer soon. It doesn't end with the watch: that would cost a
// connection whenever a leader stops, and hears of its own release.
func (t *table) look(ctx context.Context, key string) register.Entry {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), arrivesWithin)
	defer cancel()
	entry, err := t.Load(ctx, key, register.Asker{})
	if err != nil {
		return register.Entry{}
	}
	return entry
}

// presentFor is how long a candidate counts as present that watches and has not asked.
const presentFor = 10 * time.Second

// enter writes into the book that a candidate listens, for Hears. When it asks, it says more of itself.
func (t *table) enter(ctx context.Context, key, id string) {
	if id != "" {
		ctx, cancel := context.WithTimeout(ctx, arrivesWithin)
		defer cancel()
		_ = t.turns.Do(ctx, false, func(ctx context.Context) error {
			defer t.present.Forget(key, id)
			return t.attend(ctx, key, register.Asker{ID: id, For: presentFor}, t.name, new(int))
		})
	}
}

// leave takes it out of the book. If that fails, others wait for it in vain, for a moment.
func (t *table) leave(ctx context.Context, key, id string) {
	if id != "" {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = t.turns.Do(ctx, false, func(ctx context.Context) error {
			t.present.Forget(key, id)
			return t.execute(ctx, leave, name(key), name(id), t.name)
		})
	}
}

// Hears is as register.Watcher says.
func (t *table) Hears(ctx context.Context, key, id string) (heard bool, err error) {
	var free bool
	err = t.turns.Do(ctx, false, func(ctx context.Context) (err error) {
		free, err = beside(ctx, patience, func(ctx context.Context) error {
			return t.row(ctx, hears, []any{name(key), name(id)}, &heard)
		})
		return err
	})
	return err == nil && (heard || !free), explain(err)
}
