package kubernetesstore

import (
	"context"
	"slices"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// maxEvents is the number of events kept in a Lease. It is small because every heartbeat sends all
// of them.
const maxEvents = 20

// storedEvent is the stored form of an event.
type storedEvent struct {
	At time.Time
	register.Event
}

func (v *value) appendHistory(events []register.Event) {
	for _, event := range events {
		v.History = append(v.History, storedEvent{time.Now(), event})
	}
	v.History = v.History[max(0, len(v.History)-maxEvents):]
}

// MembersAndHistory implements [register.Inspector]. It returns the most recent events. This store
// keeps no member list.
func (k *kubernetes) MembersAndHistory(ctx context.Context, key string, events int) (_ []contract.MemberEntry, history []register.Event, err error) {
	lease, err := k.get(ctx, key)
	if err != nil {
		return nil, nil, err
	}
	_, last, err := k.entryOf(key, lease)
	for _, stored := range slices.Backward(last.History) {
		stored.Event.At = stored.At
		history = append(history, stored.Event)
	}
	return nil, history[:min(events, len(history))], err
}
