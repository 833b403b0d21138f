package redisstore_test

import (
	"context"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/redisstore"
)

// currentLogin gets the credentials from a file or a cloud SDK. It should cache them, because a
// lease renewal may have to wait for it.
var currentLogin func(context.Context) (user, password string, err error)

func newRedis(options *redis.Options) *redis.Client {
	options.CredentialsProviderContext = func(ctx context.Context) (user, password string, err error) {
		return currentLogin(ctx)
	}
	return redisstore.NewClient(options, nil)
}

// Set CredentialsProviderContext in the client's Options, FailoverOptions or ClusterOptions to
// change the password or the user without a restart. If sentinels require a login, see the example
// RotatingSentinelLogin.
func Example_rotatingLogin() {
	client := newRedis(&redis.Options{Addr: "localhost:6379"})
	defer client.Close()
	_ = redisstore.New(client)
}
