package fakedb

import (
	"context"
	"slices"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// Inspector is a [DB] that also stores each election's member list and history, as a
// [register.Inspector] does. Its maps are keyed by election, and a test may change them while no
// call is in progress.
type Inspector struct {
	DB
	Members map[string][]contract.MemberEntry
	History map[string][]register.Event // newest first
}

// NewInspector returns an empty Inspector.
func NewInspector() *Inspector {
	return &Inspector{Members: map[string][]contract.MemberEntry{}, History: map[string][]register.Event{}}
}

// Load is like [DB.Load], but also adds the candidate by.ID, if there is one, to the member list.
func (b *Inspector) Load(_ context.Context, key string, by register.Requester) (register.Entry, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if by.ID != "" && !by.Unlisted {
		b.removeMember(key, by.ID)
		b.Members[key] = append(b.Members[key], contract.MemberEntry{ID: by.ID, Until: b.now().Add(by.For)})
	}
	return b.entry(key), nil
}

// Leave implements listing.Leaver.
func (b *Inspector) Leave(_ context.Context, key, id string, _ []int) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeMember(key, id)
	return nil
}

func (b *Inspector) removeMember(key, id string) {
	b.Members[key] = slices.DeleteFunc(b.Members[key], func(p contract.MemberEntry) bool { return p.ID == id })
}

// Swap also updates the history and the member list, which has only followers.
func (b *Inspector) Swap(_ context.Context, key string, change register.Change) (register.Entry, bool, error) {
	return b.swap(key, change, func() { b.updateMembersAndHistory(key, change) })
}

func (b *Inspector) updateMembersAndHistory(key string, change register.Change) {
	if change.Leads {
		b.removeMember(key, change.Holder)
	}
	if change.Forgets {
		delete(b.Members, key)
		delete(b.History, key)
	}
	for _, event := range change.Events {
		event.At = b.now().Round(0)
		b.History[key] = slices.Insert(b.History[key], 0, event)
	}
}

// MembersAndHistory implements [register.Inspector].
func (b *Inspector) MembersAndHistory(_ context.Context, key string, events int) ([]contract.MemberEntry, []register.Event, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	history := b.History[key]
	return slices.Clone(b.Members[key]), slices.Clone(history[:min(events, len(history))]), nil
}
