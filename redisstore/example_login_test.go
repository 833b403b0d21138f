package redisstore_test

import (
	"context"

	"github.com/redis/go-redis/v9"
)

// This file compiles the example of docs/operations/passwords.md.
var _ = newRedis

var currentLogin func(context.Context) (user, password string, err error)

func newRedis(options *redis.Options) *redis.Client {
	options.CredentialsProviderContext = func(ctx context.Context) (user, password string, err error) {
		return currentLogin(ctx)
	}
	return redis.NewClient(options)
}
