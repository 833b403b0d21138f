package postgresstore

import (
	"context"
	"encoding/json"
	"errors"

	"example.com/leaderelection/register"
)

// A publication holds the events to record and the candidates to notify after one change of an
// election. Concurrent publications are batched into a single execution of the publish statement.
type publication struct {
	Key    string
	Events string   // a JSON array, whose escapes PostgreSQL must not interpret
	Notify []string `json:"Tell"`
	Vacant bool
}

// needsPublishing reports whether a change has events to record or candidates to notify.
func needsPublishing(change register.Change) bool {
	return change.Vacant || len(change.Notify) > 0 || len(change.Events) > 0
}

// publish records the events of a change and notifies the affected candidates and watchers. It fails
// only if PostgreSQL rejects the statement, because the change itself has been written.
func (t *table) publish(ctx context.Context, key string, change register.Change) (warning string, err error) {
	events, err := json.Marshal(append([]register.Event{}, change.Events...))
	if err != nil {
		return "", err
	}
	p := publication{Key: encodeName(key), Events: string(events), Vacant: change.Vacant}
	for _, id := range change.Notify {
		p.Notify = append(p.Notify, encodeName(id))
	}
	if change.Concerns("") {
		p.Notify = append(p.Notify, "") // the empty ID addresses watchers
	}
	warning, err = t.publications.Try(ctx, p)
	if !isUnanswered(err) && !isRefusal(err) {
		return warning, err
	}
	// The auxiliary tables may be locked, so only notify. On failure, followers fall back to polling.
	_, _ = t.notifications.Do(ctx, p)
	if errors.Is(err, errLocked) {
		return lockedWarning, nil
	}
	return "an event may be missing from the history: " + explain(err).Error(), nil
}

func isUnanswered(err error) bool { return err != nil && sqlState(err) == "" }

// sendPublications executes the publish statement. If the NOTIFY queue is full, it only records the
// events, and returns a warning for each call.
func (t *table) sendPublications(ctx context.Context, publications []publication, warnings []string) error {
	list, err := encodeCalls(publications)
	if err != nil {
		return err
	}
	return withAuxTimeout(ctx, t.latencyFor(len(publications)), func(ctx context.Context) error {
		err := t.executePublish(ctx, list, true)
		if sqlState(err) != limitExceeded {
			return err
		}
		for i := range warnings {
			warnings[i] = unavailablePrefix + errQueueFull.Error()
		}
		err = t.executePublish(ctx, list, false)
		t.handleFullQueue(ctx) // last, because trimming a large queue can use up the timeout
		return err
	})
}

// executePublish executes the publish statement, and repeats it after a serialization failure.
func (t *table) executePublish(ctx context.Context, list string, notifies bool) (err error) {
	for retry := true; retry; retry = sqlState(err) == serializationFailure {
		err = t.queryRow(ctx, publish, []any{list, notifies}, new(int), new(string))
	}
	return err
}

func (t *table) sendNotifications(ctx context.Context, publications []publication, _ []none) error {
	list, err := encodeCalls(publications)
	if err != nil {
		return err
	}
	return t.execute(ctx, notify, list)
}
