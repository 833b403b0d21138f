package rueidisstore

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

const waitTimeout = 20 * time.Second

// listener is a subscription together with the messages that it has delivered.
type listener struct {
	*testing.T
	redisregister.Subscription
	messages chan redisregister.Message
}

func listen(t *testing.T, client rueidis.Client) listener {
	l := listener{T: t, messages: make(chan redisregister.Message, 100)}
	l.Subscription = (&server{client}).Subscribe(func(m redisregister.Message) { l.messages <- m })
	t.Cleanup(l.Close)
	return l
}

// expect expects the given messages in any order, with no other message before the last of them.
func (l listener) expect(want ...redisregister.Message) {
	l.Helper()
	for len(want) > 0 {
		select {
		case m := <-l.messages:
			at := slices.Index(want, m)
			if at < 0 {
				l.Fatalf("got message %+v, want one of %+v", m, want)
			}
			want = slices.Delete(want, at, at+1)
		case <-time.After(waitTimeout):
			l.Fatalf("timed out after %v waiting for messages %+v", waitTimeout, want)
		}
	}
}

// Every channel is confirmed again after each reconnection, also with RESP2.
func TestSubscriptionConfirmsEveryChannelAgain(t *testing.T) {
	t.Parallel()
	for name, older := range map[string]bool{"RESP3": false, "RESP2": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redis := redistest.Start(t)
			admin := redis.Client(t)
			l := listen(t, connect(t, rueidis.ClientOption{InitAddress: []string{redis.Addr()}, AlwaysRESP2: older}))
			a, b, c := confirmed("a"), confirmed("b"), confirmed("c")
			l.Subscribe("a", "b")
			l.expect(a, b)
			l.Subscribe("c")
			l.expect(c)
			l.Unsubscribe("b")
			l.Unsubscribe("c")
			l.Subscribe("c") // resubscribing immediately must also be confirmed
			l.expect(c)
			for range 3 {
				if n := admin.ClientKillByFilter(t.Context(), "TYPE", "pubsub").Val(); n != 1 {
					t.Fatalf("%d subscribed connections were killed, want 1", n)
				}
				l.expect(a, c)
				must.Succeed(t, admin.Publish(t.Context(), "a", "elected").Err())
				l.expect(redisregister.Message{Channel: "a", Payload: "elected"})
			}
			l.Close()
			await.That(t, "the subscription to end", func() bool { return !strings.Contains(redis.Clients(), " flags=P ") })
		})
	}
}

func confirmed(channel string) redisregister.Message {
	return redisregister.Message{Channel: channel, Subscribed: true}
}

// A rejected subscription is retried with backoff, and succeeds once the server allows it.
func TestRejectedSubscriptionIsRetriedWithBackoff(t *testing.T) {
	t.Parallel()
	redis := redistest.Start(t)
	admin := redis.Client(t)
	permit := func(rule string) {
		must.Succeed(t, admin.Do(t.Context(), "ACL", "SETUSER", "default", rule).Err())
	}
	connections := func() int {
		n, err := strconv.Atoi(admin.InfoMap(t.Context(), "stats").Item("Stats", "total_connections_received"))
		must.Succeed(t, err)
		return n
	}
	client := connect(t, rueidis.ClientOption{InitAddress: []string{redis.Addr()}})
	permit("-subscribe")
	l := listen(t, client)
	before, begun := connections(), time.Now()
	l.Subscribe("a")
	n := 0
	for n < 2 && time.Since(begun) < waitTimeout {
		time.Sleep(2 * time.Second)
		n = connections() - before
	}
	if passed := time.Since(begun); n < 2 || n > int(passed/(100*time.Millisecond)) {
		t.Errorf("got %d connections in %v, want at least 2 and at most one per 100ms", n, passed)
	}
	permit("+subscribe")
	l.expect(confirmed("a"))
}
