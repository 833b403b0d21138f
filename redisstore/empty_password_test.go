package redisstore_test

import (
	"cmp"
	"context"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/planned"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

func TestChecksLogInAsAUserWithoutAPassword(t *testing.T) {
	t.Parallel()
	if _, ok := reflect.TypeFor[redis.Options]().FieldByName("AuthEmptyPassword"); !ok {
		t.Skip("needs go-redis 9.24 or newer, which make test-versions selects")
	}
	sentinels := redistest.StartSentinels(t, 1)
	options := sentinels.Options()
	for _, addr := range append([]string{sentinels.Servers[0].Addr()}, options.SentinelAddrs...) {
		must.Succeed(t, patientClient(t, addr, nil).Do(t.Context(), "ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all").Err())
	}
	options.Username = "app"
	options.SentinelUsername = "app"
	for _, field := range []string{"AuthEmptyPassword", "SentinelAuthEmptyPassword"} {
		reflect.ValueOf(options).Elem().FieldByName(field).SetBool(true)
	}
	var anonymous atomic.Int64
	countAnonymous := func(ctx context.Context, conn *redis.Conn) error {
		user, err := conn.Do(ctx, "ACL", "WHOAMI").Text()
		if user == "default" {
			anonymous.Add(1)
		}
		return err
	}
	client := redistest.FailoverClientFrom(t, options, func(o *redis.FailoverOptions) *redis.Client {
		refuseAfterClose := o.OnConnect
		o.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
			return cmp.Or(refuseAfterClose(ctx, conn), countAnonymous(ctx, conn))
		}
		return redisstore.NewFailoverClient(o, nil)
	})
	renew := planned.StartChecks(t, redisstore.New(client))
	var dials dialCounter
	client.AddHook(&dials)
	sentinels.Servers[1].Kill()
	await.That(t, "ten checks", func() bool {
		_ = renew() // keeps the election active, even if a stall has cost it the lease
		return dials.Load() >= 10
	})
	if got := anonymous.Load(); got != 0 {
		t.Errorf("got %d connections of the default user, want none", got)
	}
}
