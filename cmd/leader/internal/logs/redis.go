package logs

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/redis/go-redis/v9"
)

// redisLog forwards the messages of go-redis at debug level. go-redis logs every broken connection,
// while the election reports an outage once.
type redisLog struct{ logger *slog.Logger }

func (l redisLog) Printf(ctx context.Context, format string, args ...any) {
	l.logger.DebugContext(ctx, fmt.Sprintf(format, args...))
}

// silenceRedis discards the messages of go-redis until [Output.OpenLog] is called, because they
// would repeat the error with which leader exits.
var silenceRedis = sync.OnceFunc(func() { redis.SetLogger(redisLog{slog.New(slog.DiscardHandler)}) })
