package etcdstore

import (
	"context"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// historyRetention is how long events are kept, unless the record of a job is kept longer.
const historyRetention = 30 * 24 * time.Hour

// storedEvent is the stored form of an event.
type storedEvent struct {
	At time.Time
	register.Event
}

// eventKey returns the etcd key of an event. Keys sort by term first, because the candidates'
// clocks may disagree.
func eventKey(key string, term int64, at time.Time, n int) string {
	return fmt.Sprintf("%s%020d/%020d/%d", historyPrefix(key), term, at.UnixMicro(), n)
}

// historyOps returns the etcd operations that add a change's events to the history and delete
// events older than historyRetention. The cutoff is computed from the term number, which is the
// term's start time in microseconds.
func historyOps(key string, change register.Change) (ops []clientv3.Op) {
	at := time.Now()
	// An event before the first term, or late in a long term, is stored as if its term were a day
	// old. The next term would otherwise delete it at once. The day allows for clock errors.
	term := max(change.Term, at.Add(-24*time.Hour).UnixMicro())
	for n, event := range change.Events {
		text, _ := register.Marshal(storedEvent{at, event}) // cannot fail
		ops = append(ops, clientv3.OpPut(eventKey(key, term, at, n), string(text)))
	}
	if old := change.Term - max(historyRetention, change.Keep).Microseconds(); ops != nil && old > 0 {
		ops = append(ops, clientv3.OpDelete(historyPrefix(key), clientv3.WithRange(eventKey(key, old, time.Time{}, 0))))
	}
	return ops
}

// Books implements [register.Bookkeeper]. It returns the member list, without priorities, and the
// most recent events.
func (e *etcd) Books(ctx context.Context, key string, events int) ([]contract.Presence, []register.Event, error) {
	reply, err := e.send(ctx, e.client.Txn(clientv3.WithRequireLeader(ctx)).Then(
		clientv3.OpGet(candidatePrefix(key), clientv3.WithPrefix(), clientv3.WithKeysOnly()),
		clientv3.OpGet(historyPrefix(key), clientv3.WithPrefix(), clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend), clientv3.WithLimit(int64(events))),
	))
	if err != nil {
		return nil, nil, classify(key, err)
	}
	var members []contract.Presence
	for _, candidate := range reply.Responses[0].GetResponseRange().Kvs {
		id := strings.TrimPrefix(string(candidate.Key), candidatePrefix(key))
		members = append(members, contract.Presence{ID: id, Until: time.Now().Add(presenceTTL)})
	}
	var history []register.Event
	for _, kv := range reply.Responses[1].GetResponseRange().Kvs {
		var stored storedEvent
		if err := register.Unmarshal(kv.Value, &stored); err != nil {
			return nil, nil, unreadable(string(kv.Key), err)
		}
		stored.Event.At = stored.At
		history = append(history, stored.Event)
	}
	return members, history, nil
}
