package redisstore_test

import (
	"cmp"
	"context"
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/redisstore"
)

// A loginFunc gets credentials from a file or a cloud SDK. It should cache them, because a lease
// renewal may have to wait for it.
type loginFunc func(context.Context) (user, password string, err error)

var currentRedisLogin, currentSentinelLogin loginFunc

func newSentinelClient(options *redis.FailoverOptions, redisLogin, sentinelLogin loginFunc) *redis.Client {
	options.CredentialsProviderContext = redisLogin
	options.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
		if strings.Contains(conn.String(), "FailoverClient") {
			return nil // go-redis gives this label to connections to Redis, which are already logged in
		}
		user, password, err := sentinelLogin(ctx)
		if err != nil {
			return err
		}
		return conn.AuthACL(ctx, cmp.Or(user, "default"), password).Err()
	}
	return redisstore.NewFailoverClient(options, nil)
}

// go-redis does not call CredentialsProviderContext for sentinels, so log in to them from
// OnConnect. Leave SentinelUsername, SentinelPassword and ClientName empty, because go-redis sends
// them before it calls OnConnect.
func Example_rotatingSentinelLogin() {
	options := &redis.FailoverOptions{
		MasterName:    "main",
		SentinelAddrs: []string{"sentinel-1:26379", "sentinel-2:26379", "sentinel-3:26379"},
	}
	client := newSentinelClient(options, currentRedisLogin, currentSentinelLogin)
	defer client.Close()
	_ = redisstore.New(client)
}
