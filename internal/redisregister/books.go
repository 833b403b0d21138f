package redisregister

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// mostShown is how many candidates and events Books returns at most.
const mostShown = 10_000

// Books is as register.Bookkeeper says.
func (r *Register) Books(ctx context.Context, key string, events int) ([]contract.Presence, []register.Event, error) {
	reply, _, err := r.run(ctx, swapScript, Eval{
		Keys: NamesOf(key).Keys()[leaseKeys:], Args: []string{strconv.Itoa(mostShown), strconv.Itoa(min(events, mostShown))},
	})
	if err != nil {
		return nil, nil, err
	}
	books, ok := reply.([]any)
	if !ok || len(books) != 2 {
		return nil, nil, fmt.Errorf("redis: election %q: %w", key, errNoBooks)
	}
	present, presentErr := presentOf(books[0])
	history, historyErr := historyOf(books[1])
	if err := cmp.Or(presentErr, historyErr); err != nil {
		return nil, nil, fmt.Errorf("redis: election %q: %w", key, err)
	}
	return present, history, nil
}

var errNoBooks = errors.New("script answered with something that is no history and no list of candidates")

// presentOf reads members ("priority InstanceID") and the milliseconds until which each
// counts as present. A candidate that has changed its priority is there twice: the later one
// counts. presentOf leaves out what no election has written.
func presentOf(reply any) ([]contract.Presence, error) {
	members, ok := reply.([]any)
	if !ok || len(members)%2 != 0 {
		return nil, errNoBooks
	}
	var present []contract.Presence
	known := make(map[string]bool)
	for n := 0; n < len(members); n += 2 {
		member, isText := textOf(members[n])
		until, _ := textOf(members[n+1]) // without a text, ParseFloat fails
		ms, err := strconv.ParseFloat(until, 64)
		if !isText || err != nil {
			return nil, errNoBooks
		}
		priority, id, _ := strings.Cut(member, " ")
		rank, err := strconv.Atoi(priority)
		moment := time.UnixMilli(int64(ms))
		if known[id] || id == "" || err != nil || !isWritable(moment) {
			continue
		}
		known[id] = true
		present = append(present, contract.Presence{ID: id, Priority: rank, Until: moment})
	}
	return present, nil
}

// historyOf reads entries of a stream. It leaves out what no election has written.
func historyOf(reply any) ([]register.Event, error) {
	entries, ok := reply.([]any)
	if !ok {
		return nil, errNoBooks
	}
	var events []register.Event
	for _, entry := range entries {
		parts, ok := entry.([]any)
		if !ok || len(parts) != 2 {
			return nil, errNoBooks
		}
		id, hasID := textOf(parts[0])
		fields, hasFields := parts[1].([]any)
		if !hasID || !hasFields {
			return nil, errNoBooks
		}
		ms, _, _ := strings.Cut(id, "-")
		number, err := strconv.ParseInt(ms, 10, 64)
		at := time.UnixMilli(number)
		if err != nil || len(fields) != 2 || fields[0] != "event" || !isWritable(at) {
			continue
		}
		text, isText := textOf(fields[1])
		if !isText {
			return nil, errNoBooks
		}
		var event register.Event
		if register.Unmarshal([]byte(text), &event) == nil {
			event.At = at
			events = append(events, event)
		}
	}
	return events, nil
}
