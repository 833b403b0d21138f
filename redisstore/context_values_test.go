package redisstore_test

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/redisstore"
)

func TestJobIsRecordedThroughAHook(t *testing.T) {
	t.Parallel()
	client := redistest.Start(t).Client(t)
	client.AddHook(tenantHook{})
	storecases.JobIsRecordedThroughAHook(t, redisstore.New(client))
}

// tenantHook rejects the commands whose context has no tenant.
type tenantHook struct{}

func (tenantHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (tenantHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		if err := storecases.RequireTenant(ctx); err != nil {
			return err
		}
		return next(ctx, command)
	}
}

func (tenantHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		if err := storecases.RequireTenant(ctx); err != nil {
			for _, command := range commands {
				command.SetErr(err)
			}
			return err
		}
		return next(ctx, commands)
	}
}
