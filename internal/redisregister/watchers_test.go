package redisregister

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/register"
)

// listen adds a listener to a channel and returns the entries that it receives.
func listen(ctx context.Context, w *watchers, channel string) <-chan register.Entry {
	seen := make(chan register.Entry, 10)
	w.add(ctx, channel, &listener{NamesOf("jobs"), func(e register.Entry) { seen <- e }})
	return seen
}

// A new watch can start after the last one has ended but before the goroutine has exited. If the
// goroutine exited anyway, the new watch would get no messages. The window is too short to hit
// through the public API.
func TestWatchStartedAsLastOneEndsIsServed(t *testing.T) {
	t.Parallel()
	// Given a goroutine that has found no remaining channels,
	changed := make(chan struct{}, 1)
	w := &watchers{changed: changed, dirty: map[string]struct{}{"{jobs}:events": {}}, channels: map[string]*watched{"{jobs}:events": {subscribed: true}}}
	wanted, unwanted := w.pendingChanges()
	if len(wanted) != 0 || len(unwanted) != 1 || len(w.channels) != 0 {
		t.Fatalf("pendingChanges = %q, %q with channels %v; want only one channel to unsubscribe from", wanted, unwanted, w.channels)
	}

	// when a watch starts before the goroutine exits,
	listen(t.Context(), w, "{others}:events")

	// then the goroutine keeps running and is woken.
	if w.stopIfIdle() {
		t.Error("stopIfIdle = true with a watch left, want false")
	}
	if w.changed == nil || len(changed) != 1 {
		t.Errorf("got %d wakeups, want 1", len(changed))
	}
	if wanted, _ := w.pendingChanges(); len(wanted) != 1 || wanted[0] != "{others}:events" {
		t.Errorf("pendingChanges subscribes to %q, want only the new channel", wanted)
	}
}

func TestForeignAndMalformedMessagesAreIgnored(t *testing.T) {
	t.Parallel()
	w := &watchers{changed: make(chan struct{}, 1)}
	seen := listen(t.Context(), w, "{jobs}:events")
	ours := `ever 7/ab// 40 1700000000 5 {"Term":7,"Holder":"x"}`
	w.deliver(Message{Channel: "{others}:events", Payload: ours})
	for _, malformed := range []string{"", "vacant", "ever 7/ab// 40 1700000000 5", "ever 7/ab// 40 1700000000 5 {not JSON"} {
		w.deliver(Message{Channel: "{jobs}:events", Payload: malformed})
	}
	w.deliver(Message{Channel: "{jobs}:events", Payload: ours})
	if len(seen) != 1 {
		t.Fatalf("got %d notifications, want 1", len(seen))
	}
	if e := <-seen; e.Term != 7 || e.Holder != "x" || e.Version != "7/ab//" || e.Memory != register.Forever || e.Age != 40*time.Millisecond || !e.Now.Equal(time.Unix(1700000000, 5000)) {
		t.Errorf("got %+v, want the entry from the payload", e)
	}
}

// The address moves before the follower's first request, so its subscription is still on the old
// server.
func TestASubscriptionIsReopenedIfTheFirstReplyIsFromAnotherServer(t *testing.T) {
	t.Parallel()
	for server, want := range map[string]bool{"before": false, "after": true} {
		w := &watchers{changed: make(chan struct{}, 1)}
		w.observeReply("{jobs}:events", "before") // the reply to a bid, before any watch
		listen(t.Context(), w, "{jobs}:events")
		w.observeReply("{jobs}:events", server)
		if moved := w.takeMoved(); moved != want {
			t.Errorf("after a reply from the server %q, takeMoved = %t, want the opposite", server, moved)
		}
	}
}

func TestASubscriptionIsKeptIfElectionsHaveDifferentPrimaries(t *testing.T) {
	t.Parallel()
	w := &watchers{changed: make(chan struct{}, 1)}
	w.observeReply("{jobs}:events", "first")
	w.observeReply("{others}:events", "second")
	listen(t.Context(), w, "{jobs}:events")
	w.observeReply("{jobs}:events", "first")
	if w.takeMoved() {
		t.Error("takeMoved = true after a reply from the election's own primary, want false")
	}
	w.observeReply("{jobs}:events", "second")
	if !w.takeMoved() {
		t.Error("takeMoved = false after the election moved to another primary, want true")
	}
}

// A rejected subscription can be permitted later.
func TestUnconfirmedSubscriptionsAreRetried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		changed := make(chan struct{}, 1)
		w := &watchers{changed: changed}
		listen(t.Context(), w, "{jobs}:events")
		<-changed
		resubscriptions := func() int {
			w.observeReply("{jobs}:events", "ab")
			if len(changed) == 0 {
				return 0
			}
			<-changed
			wanted, _ := w.pendingChanges()
			return len(wanted)
		}
		w.pendingChanges() // the first SUBSCRIBE
		times := 0
		for range 60 {
			time.Sleep(time.Second)
			times += resubscriptions()
		}
		if times < 4 || times > 6 {
			t.Errorf("got %d resubscriptions in a minute, want one about every %v", times, resubscribeInterval)
		}
		w.deliver(Message{Channel: "{jobs}:events", Subscribed: true})
		time.Sleep(time.Hour)
		if wanted, _ := w.pendingChanges(); resubscriptions() != 0 || len(wanted) != 0 {
			t.Error("resubscribed after the confirmation, want no request")
		}
	})
}

// Three seconds of replies without a confirmation cause a warning. A confirmation suppresses the
// warning for as long as the connection lasts.
func TestUnconfirmedSubscriptionsCauseWarning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &watchers{changed: make(chan struct{}, 1)}
		watching, stop := context.WithCancel(t.Context())
		listen(watching, w, "{jobs}:events")
		warned := func() bool { return w.observeReply("{jobs}:events", "ab") != "" }
		time.Sleep(time.Hour) // Redis is unavailable during this time
		if warned() {
			t.Error("got a warning at the first reply, want none")
		}
		time.Sleep(confirmTimeout + time.Second)
		if first, second := warned(), warned(); !first || !second {
			t.Error("got no warning after confirmTimeout without a confirmation, want one on each reply")
		}
		if w.observeReply("{others}:events", "ab") != "" {
			t.Error("got a warning for an unwatched channel, want none")
		}
		w.deliver(Message{Channel: "{jobs}:events", Subscribed: true})
		if warned() {
			t.Error("got a warning right after the confirmation, want none")
		}
		time.Sleep(time.Hour)
		if warned() {
			t.Error("got a warning an hour after the confirmation, want none")
		}
		stop()
		synctest.Wait()
		if w.observeReply("{jobs}:events", "ab") != "" {
			t.Error("got a warning after the watch ended, want none")
		}
	})
}

// A candidate that stops and restarts keeps its subscription. Redis does not confirm it again, and
// that must not cause a warning.
func TestRestartedWatchIsNotifiedAndStaysConfirmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &watchers{changed: make(chan struct{}, 1)}
		watching, stop := context.WithCancel(t.Context())
		listen(watching, w, "{jobs}:events")
		w.pendingChanges()
		w.deliver(Message{Channel: "{jobs}:events", Subscribed: true})
		stop()
		synctest.Wait()
		seen := listen(t.Context(), w, "{jobs}:events") // before the goroutine has processed the removal
		w.pendingChanges()
		synctest.Wait()
		if len(seen) != 1 {
			t.Errorf("got %d notifications of the subscription, want 1", len(seen))
		}
		w.observeReply("{jobs}:events", "ab")
		time.Sleep(confirmTimeout + time.Second)
		if warning := w.observeReply("{jobs}:events", "ab"); warning != "" {
			t.Errorf("got warning %q, want none", warning)
		}
	})
}
