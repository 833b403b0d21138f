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
		notifications := t.store.Watch(t.Context(), t.key, "")
		t.awaitNotification("the subscription", notifications, contract.NotificationMissed)
		for _, lose := range []func(){
			func() { t.do("CLIENT", "KILL", "TYPE", "pubsub") },
			t.server.RestartEmpty,
		} {
			lose()
			t.awaitNotification("the new subscription", notifications, contract.NotificationMissed)
			t.do("PUBLISH", "{jobs}:events", vacancyMessage)
			t.awaitNotification("a message", notifications, contract.NotificationVacant)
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
			t.awaitNotification("the subscription", follower.store.Watch(t.Context(), t.key, id), contract.NotificationMissed)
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
			notifications := t.store.Watch(ctx, fmt.Sprint("jobs-", i/2), "") // two watchers per election
			t.awaitNotification("the subscription", notifications, contract.NotificationMissed)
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
		t.awaitNotification("a new subscription", t.store.Watch(t.Context(), t.key, ""), contract.NotificationMissed)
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
		if _, err := t.store.Administer(t.Context(), t.key, contract.AdminRequest{To: "follower"}); err != nil {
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
