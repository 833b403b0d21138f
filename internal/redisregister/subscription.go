package redisregister

import (
	"math/rand/v2"
	"time"
)

// Bounds of the backoff between a subscription's connections. The maximum is well below
// confirmTimeout, the time after which an unconfirmed subscription causes a warning. After an
// outage, the subscription is therefore back before that warning is due.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
)

// listen keeps a subscription open until no listeners remain, that is, until all calls of Watch
// have been canceled. It reconnects with exponential backoff and jitter.
func (w *watchers) listen(changed <-chan struct{}) {
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		start := time.Now()
		if stopped := w.listenOnce(changed); stopped {
			return
		}
		if time.Since(start) > maxBackoff {
			backoff = minBackoff
		}
		if stopped := w.sleep(changed, backoff/2+rand.N(backoff/2)); stopped {
			return
		}
		w.resubscribeAll()
	}
}

// listenOnce opens a subscription, and keeps its channels up to date until it has to be replaced.
// It reports whether it stopped earlier because no listeners remain.
func (w *watchers) listenOnce(changed <-chan struct{}) (stopped bool) {
	subscription := w.server.Subscribe(w.deliver)
	defer subscription.Close()
	for {
		select {
		case <-subscription.Broken():
			return false
		case <-changed:
		}
		if w.takeMoved() {
			return false
		}
		wanted, unwanted := w.pendingChanges()
		if w.stopIfIdle() {
			return true // closing the connection unsubscribes from its channels
		}
		if len(wanted) > 0 {
			subscription.Subscribe(wanted...)
		}
		if len(unwanted) > 0 {
			subscription.Unsubscribe(unwanted...)
		}
	}
}

// sleep waits for d, and reports whether it stopped earlier because no listeners remain.
func (w *watchers) sleep(changed <-chan struct{}, d time.Duration) (stopped bool) {
	elapsed := time.After(d)
	for {
		w.takeMoved()      // the next connection goes to the new server anyway
		w.pendingChanges() // deletes the channels that have no listeners
		if w.stopIfIdle() {
			return true
		}
		select {
		case <-elapsed:
			return false
		case <-changed:
		}
	}
}

// resubscribeAll schedules a SUBSCRIBE for every channel, because a new subscription starts with no
// channels. It also forgets their confirmations, so that observeReply warns and retries if Redis
// rejects the new connection or its channels.
func (w *watchers) resubscribeAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for channel, watched := range w.channels {
		if watched.confirmed {
			watched.missed = time.Time{}
			watched.wantedAt = time.Now()
		}
		watched.confirmed = false
		watched.subscribed = false
		w.markDirty(channel)
	}
}

// pendingChanges examines the channels that were passed to markDirty since the previous call. It
// returns the channels to subscribe to, and the channels to unsubscribe from because they no longer
// have listeners.
func (w *watchers) pendingChanges() (wanted, unwanted []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for channel := range w.dirty {
		watched := w.channels[channel]
		switch {
		case watched == nil:
		case len(watched.listeners) == 0:
			// Delete the channel here rather than in remove, so that a listener that returns in the
			// meantime keeps the subscription.
			delete(w.channels, channel)
			if watched.subscribed {
				unwanted = append(unwanted, channel)
			}
		case watched.retryDue(now):
			watched.retryAt = now.Add(resubscribeInterval)
			watched.subscribed = true
			wanted = append(wanted, channel)
		case !watched.subscribed:
			watched.subscribed = true
			wanted = append(wanted, channel)
		}
	}
	w.dirty = nil
	return wanted, unwanted
}

// stopIfIdle reports whether the listen goroutine should exit because no channels remain. If so, it
// marks the goroutine as stopped, so that the next watch starts a new one.
func (w *watchers) stopIfIdle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.channels) > 0 {
		return false
	}
	w.changed = nil
	return true
}
