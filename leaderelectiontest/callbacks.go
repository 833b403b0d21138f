package leaderelectiontest

// OnBecomeLeader registers a callback that runs at the start of each term. If the fake is already
// the leader, the callback runs before OnBecomeLeader returns.
func (f *Fake) OnBecomeLeader(callback func()) {
	if callback == nil {
		return
	}
	f.mu.Lock()
	f.onBecome = append(f.onBecome, callback)
	if f.current != nil {
		f.queueBecome(callback)
	}
	f.mu.Unlock()
	f.runCallbacks()
}

// OnLoseLeadership registers a callback that runs at the end of each term.
func (f *Fake) OnLoseLeadership(callback func()) {
	if callback == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.onLose = append(f.onLose, callback)
}

// queueBecome queues an OnBecomeLeader callback for the current term. The callback is skipped if an
// earlier one gives up the term. f.mu must be held.
func (f *Fake) queueBecome(callback func()) {
	term := f.current
	f.queue = append(f.queue, func() {
		if !term.endedByCallback {
			callback()
		}
	})
}

// runCallbacks runs the queued callbacks on the caller's goroutine, without holding the lock, so
// that a panic or FailNow in a callback reaches the test that drives the fake. If callbacks are
// already running, it returns immediately: the caller may itself be a callback, and callbacks must
// neither run out of order nor wait for themselves (F27 in docs/design/failures.md).
func (f *Fake) runCallbacks() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.callbacks != nil {
		return
	}
	f.callbacks = make(chan struct{})
	defer func() {
		close(f.callbacks)
		f.callbacks = nil
	}()
	for len(f.queue) > 0 {
		callback := f.queue[0]
		f.queue = f.queue[1:]
		f.unlocked(callback)
	}
}

// unlocked calls callback with f.mu released, and reacquires f.mu even if callback panics.
func (f *Fake) unlocked(callback func()) {
	f.mu.Unlock()
	defer f.mu.Lock()
	f.inCallback.With(true, callback)
}

// callbacksDone returns a channel that is closed when the running callbacks have returned, or nil
// if none are running.
func (f *Fake) callbacksDone() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.callbacks
}
