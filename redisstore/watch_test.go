package redisstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
)

// vacancyMessage is the notification of a free lease.
const vacancyMessage = `ever token/server// 0 1700000000 0 {"Term":7}`

// subscribers returns the number of subscribers to an election's channels.
func (f *fixture) subscribers(key string) (n int64) {
	channels := f.admin.PubSubChannels(f.Context(), "{"+key+"}:events*").Val()
	for _, subscribers := range f.admin.PubSubNumSub(f.Context(), channels...).Val() {
		n += subscribers
	}
	return n
}

func TestF21SubscriptionIsReestablished(t *testing.T) {
	onRedis(t, func(t *fixture) {
		hints := t.store.Watch(t.Context(), t.key, "")
		t.awaitHint("the subscription", hints, contract.HintMissed)
		for _, lose := range []func(){
			func() { t.do("CLIENT", "KILL", "TYPE", "pubsub") },
			t.server.RestartEmpty,
		} {
			lose()
			t.awaitHint("the new subscription", hints, contract.HintMissed)
			t.do("PUBLISH", "{jobs}:events", vacancyMessage)
			t.awaitHint("a message", hints, contract.HintVacant)
		}
		t.server.Kill() // goleak checks that a watch ends without a server
	})
}

// Redis rejects SUBSCRIBE on a new connection, as it also does while another program's script runs.
func TestF21RejectedResubscriptionIsRetried(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.do("ACL", "SETUSER", "changing", "on", ">"+password, "~*", "allchannels", "+@all")
		t.withoutQuarantine().candidate("leader", time.Hour).win()
		follower := t.asUser("changing").candidate("follower", medium)
		for _, id := range []string{"follower", ""} {
			t.awaitHint("the subscription", follower.store.Watch(t.Context(), t.key, id), contract.HintMissed)
		}

		t.do("ACL", "SETUSER", "changing", "resetchannels") // also closes the connection
		await.That(t, "a rejected SUBSCRIBE", func() bool { return t.subscriptions() > 0 })
		await.That(t, "the warning", func() bool {
			return strings.Contains(follower.expectRefused("while the lease is held").Warning, "notifications are unavailable")
		})

		t.do("ACL", "SETUSER", "changing", "allchannels")
		await.That(t, "the subscriptions of the follower and the watcher", func() bool {
			follower.expectRefused("while the lease is held")
			_, err := follower.store.Read(t.Context(), contract.Candidate{Key: t.key})
			return err == nil && t.subscribers(t.key) == 2
		})
	})
}

func TestF21WatchersShareOneSubscription(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t = t.forKey("jobs-0")
		subscriptions := func() int {
			return strings.Count(t.do("CLIENT", "LIST", "TYPE", "pubsub").(string), "\n")
		}
		stops := make([]context.CancelFunc, 20)
		for i := range stops {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			stops[i] = stop
			hints := t.store.Watch(ctx, fmt.Sprint("jobs-", i/2), "") // two watchers per election
			t.awaitHint("the subscription", hints, contract.HintMissed)
		}
		if n := subscriptions(); n != 1 {
			t.Errorf("got %d subscribed connections for %d watchers, want 1", n, len(stops))
		}

		// Ending one watch does not affect the others, and ending the last one closes the
		// subscription.
		for _, stop := range stops[1:] {
			stop()
		}
		await.That(t, "fewer channels", func() bool { return len(t.admin.PubSubChannels(t.Context(), "*").Val()) == 1 })
		if t.subscribers("jobs-0") != 1 {
			t.Error("the remaining watcher does not have exactly one subscription after the others stopped")
		}
		stops[0]()
		await.That(t, "no subscription", func() bool { return subscriptions() == 0 })
		t.awaitHint("a new subscription", t.store.Watch(t.Context(), t.key, ""), contract.HintMissed)
	})
}

// A user without permission to subscribe still participates, gets a warning, and does not flood
// Redis with SUBSCRIBE commands.
func TestF18WithoutNotificationsFollowersGetAWarning(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.do("ACL", "SETUSER", "no-channels", "on", ">"+password, "~*", "resetchannels", "+@all")
		t.withoutQuarantine().candidate("leader", 2*waitTimeout).win()
		follower := t.asUser("no-channels").candidate("follower", medium)
		follower.store.Watch(t.Context(), t.key, "follower")
		await.That(t, "the warning", func() bool {
			const warning = `notifications are unavailable, so followers notice a released lease only once per RetryInterval: Redis has not confirmed the subscription to "{jobs}:events:follower"`
			return strings.Contains(follower.expectRefused("while the lease is held").Warning, warning)
		})
		if _, err := t.store.Steer(t.Context(), t.key, contract.Order{To: "follower"}); err != nil {
			t.Errorf("a step-down in favor of the follower got error %v, want nil", err)
		}
		before := t.subscriptions()
		if before == 0 {
			t.Error("got no rejected SUBSCRIBE commands, want at least one")
		}
		time.Sleep(time.Second)
		if n := t.subscriptions() - before; n > 20 {
			t.Errorf("got %d SUBSCRIBE attempts in a second, want at most 20", n)
		}

		t.do("ACL", "SETUSER", "no-channels", "allchannels")
		await.That(t, "a subscription once it is permitted", func() bool {
			follower.expectRefused("while the lease is held")
			return t.subscribers(t.key) == 1
		})
	})
}

// subscriptions returns the number of SUBSCRIBE commands that were rejected.
func (f *fixture) subscriptions() (n int) {
	f.Helper()
	for _, entry := range f.admin.Do(f.Context(), "ACL", "LOG", "1000").Val().([]any) {
		fields := entry.(map[any]any)
		if fields["reason"] == "channel" {
			n += int(fields["count"].(int64))
		}
	}
	return n
}
