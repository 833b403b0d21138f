package redisregister

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/leaderelection/register"
)

// Watch is as register.Watcher says. One subscription serves all elections. Each candidate
// has a channel of its own, so that a few of many can be woken (F22).
func (r *Register) Watch(ctx context.Context, key, id string, saw func(register.Entry)) {
	names := NamesOf(key)
	r.watched.add(ctx, names.Channel(id), &listener{names, func(e register.Entry) { saw(r.judged(e)) }})
}

// Hears is as register.Watcher says.
func (r *Register) Hears(ctx context.Context, key, id string) (bool, error) {
	names := NamesOf(key)
	reply, _, err := r.run(ctx, hearsScript, Eval{Keys: names.Keys()[:1], Args: []string{names.Channel(id)}})
	if err != nil {
		return false, err
	}
	var p parser
	heard := p.integer("the number of subscribers", reply, 0, math.MaxInt64)
	return heard > 0, p.errorIn(names)
}

// IsDeaf is as register.DeafWatcher says.
func (r *Register) IsDeaf(key, id string) bool {
	r.watched.mu.Lock()
	defer r.watched.mu.Unlock()
	watched := r.watched.channels[NamesOf(key).Channel(id)]
	return watched != nil && !watched.confirmed && !watched.missed.IsZero() && time.Since(watched.missed) >= confirmedWithin
}

// watchers shares one subscription. The goroutine that owns it exists only while
// somebody watches.
type watchers struct {
	server Server

	mu       sync.Mutex
	channels map[string]*watched
	altered  map[string]struct{} // channels that the goroutine must look at; there may be a hundred thousand others
	changed  chan struct{}       // wakes the goroutine; nil while there is none

	moved   bool      // commands go to another server by now, so the subscription must be opened anew
	movedAt time.Time // when somebody noticed that last
	latest  string    // which server has answered last
}

// watched is a channel that has listeners.
type watched struct {
	listeners  []*listener
	subscribed bool      // Redis was asked for the subscription
	confirmed  bool      // Redis has, at least once, confirmed the subscription
	missed     time.Time // when Redis first answered a command, but had not confirmed it; later after it was asked again
	server     string    // which server has answered when the subscription was opened, or first since; "" for none
}

type listener struct {
	names Names
	saw   func(register.Entry)
}

func (w *watchers) add(ctx context.Context, channel string, l *listener) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.channels == nil {
		w.channels = make(map[string]*watched)
	}
	if w.channels[channel] == nil {
		w.channels[channel] = &watched{server: w.latest}
	} else {
		go l.saw(register.Entry{}) // subscribed already, or about to be
	}
	w.channels[channel].listeners = append(w.channels[channel].listeners, l)
	if w.changed == nil {
		w.changed = make(chan struct{}, 1)
		go w.listen(w.changed)
	}
	w.alter(channel)
	context.AfterFunc(ctx, func() { w.remove(channel, l) })
}

func (w *watchers) remove(channel string, l *listener) {
	w.mu.Lock()
	defer w.mu.Unlock()
	watched := w.channels[channel]
	i := slices.Index(watched.listeners, l)
	watched.listeners = slices.Delete(watched.listeners, i, i+1)
	w.alter(channel)
}

const (
	confirmedWithin = 3 * time.Second  // a subscription that is permitted takes no longer
	askedAgainAfter = 10 * time.Second // after a refusal: permissions change
)

// answered is called when Redis has answered a candidate. It returns a warning if Redis should
// have confirmed the subscription long ago. Then it also asks Redis again from time to time: a
// client library does so only when its connection breaks.
func (w *watchers) answered(channel, server string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	watched, now := w.channels[channel], time.Now()
	w.latest = server
	if watched == nil {
		return ""
	}
	w.compare(watched, server, now)
	if watched.confirmed {
		return ""
	}
	if watched.missed.IsZero() {
		watched.missed = now
	}
	if now.Sub(watched.missed) <= confirmedWithin {
		return ""
	}
	if watched.due(now) {
		w.alter(channel)
	}
	return fmt.Sprintf("no wake-ups: Redis has not confirmed the subscription to %q, so that followers notice a release at their RetryInterval only; permit SUBSCRIBE and the channel, as in docs/redis.md", channel)
}

// due reports whether it is time to ask again for a subscription that is not confirmed.
func (w *watched) due(now time.Time) bool {
	return !w.confirmed && !w.missed.IsZero() && now.Sub(w.missed) >= confirmedWithin+askedAgainAfter
}

// alter tells the goroutine to look at a channel. mu is held.
func (w *watchers) alter(channel string) {
	if w.altered == nil {
		w.altered = make(map[string]struct{})
	}
	w.altered[channel] = struct{}{}
	w.wake()
}

func (w *watchers) wake() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// compare opens the subscription anew if another server answers than before: the address leads
// there now. The old server may still run, perhaps as a replica, and nobody is heard there. While the
// address moves, both may answer, and each candidate notices, so the new subscription has some time
// to be confirmed first. mu is held.
func (w *watchers) compare(watched *watched, server string, now time.Time) {
	switch {
	case watched.server == "":
		watched.server = server
	case watched.server != server && now.Sub(w.movedAt) > confirmedWithin:
		w.moved, w.movedAt = true, now
		w.wake()
	}
}

// hasMoved reports whether a new subscription is needed. It then marks all channels as altered,
// since the new subscription has none.
func (w *watchers) hasMoved() (moved bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if moved, w.moved = w.moved, false; moved {
		for channel, watched := range w.channels {
			watched.server, watched.subscribed = "", false
			w.alter(channel)
		}
	}
	return moved
}

// listen owns the subscription until nobody watches any more.
func (w *watchers) listen(changed <-chan struct{}) {
	subscription := w.server.Subscribe(w.deliver)
	defer func() { subscription.Close() }()
	for range changed {
		if w.hasMoved() {
			subscription.Close()
			subscription = w.server.Subscribe(w.deliver)
		}
		wanted, unwanted := w.difference()
		if len(wanted) > 0 {
			subscription.Subscribe(wanted...)
		}
		if len(unwanted) > 0 {
			subscription.Unsubscribe(unwanted...)
		}
		if w.stopIfIdle() {
			return
		}
	}
}

// difference returns the channels to subscribe to, and those that nobody listens to any more.
func (w *watchers) difference() (wanted, unwanted []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for channel := range w.altered {
		watched := w.channels[channel]
		switch {
		case watched == nil:
		case len(watched.listeners) == 0: // only here, so that a listener that comes back before this keeps the subscription
			delete(w.channels, channel)
			if watched.subscribed {
				unwanted = append(unwanted, channel)
			}
		case watched.due(now):
			watched.missed = now.Add(-confirmedWithin) // so that followers go on to be warned
			watched.subscribed = true
			wanted = append(wanted, channel)
		case !watched.subscribed:
			watched.subscribed = true
			wanted = append(wanted, channel)
		}
	}
	w.altered = nil
	return wanted, unwanted
}

// stopIfIdle lets the goroutine end if nobody has begun to watch meanwhile.
func (w *watchers) stopIfIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.channels) > 0 {
		return false
	}
	w.changed = nil
	return true
}

// deliver passes on messages. It also tells when Redis has confirmed the subscription, perhaps
// again: messages from before are lost (F21).
func (w *watchers) deliver(message Message) {
	w.mu.Lock()
	watched := w.channels[message.Channel]
	if watched == nil {
		w.mu.Unlock()
		return
	}
	watched.confirmed = watched.confirmed || message.Subscribed
	listeners := slices.Clone(watched.listeners)
	w.mu.Unlock()
	for _, l := range listeners {
		if message.Subscribed {
			l.saw(register.Entry{})
		} else if entry, ok := entryIn(l.names, message.Payload); ok {
			l.saw(entry)
		}
	}
}

// entryIn reads what swap.lua publishes. Anybody may publish, so ok is false for other messages.
func entryIn(names Names, payload string) (e register.Entry, ok bool) {
	fields := strings.SplitN(payload, " ", 6)
	if len(fields) != 6 {
		return e, false
	}
	record, err := recordOf(names, fields[5])
	var p parser
	e = register.Entry{
		Record: record, Version: fields[1], Age: p.duration("the record's age", fields[2]), Memory: p.memory(fields[0]), Now: p.clock(fields[3], fields[4]),
	}
	return e, err == nil && p.err == nil
}
