//go:build linux || darwin

package pgxlisten

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

// A listener keeps pinging while notifications arrive, and loses none of them.
func TestBusyListener(t *testing.T) {
	t.Parallel()
	url := postgrestest.Start(t).URL()
	db := sqltest.Open(t, "pgx", url)
	for name, c := range map[string]struct {
		interval time.Duration
		handler  pgconn.NotificationHandler
	}{
		"default config":   {interval: 300 * time.Millisecond},
		"OnNotification":   {interval: 300 * time.Millisecond, handler: func(*pgconn.PgConn, *pgconn.Notification) {}},
		"continuous pings": {interval: 0},
	} {
		t.Run(name, func(t *testing.T) {
			config, err := pgx.ParseConfig(url)
			must.Succeed(t, err)
			config.OnNotification = c.handler
			conn, err := pgx.ConnectConfig(t.Context(), config)
			must.Succeed(t, err)
			defer closeConn(conn)
			pid := conn.PgConn().PID()

			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var received atomic.Int64
			done := make(chan struct{})
			go func() {
				defer close(done)
				_ = listen(ctx, conn, c.interval, await.Timeout, func(string) { received.Add(1) })
			}()
			await.That(t, "the listener", func() bool { return received.CompareAndSwap(1, 0) })

			var sent int64
			queries := map[string]bool{} // by start time
			await.That(t, "two pings after LISTEN", func() bool {
				sqltest.Execute(t, db, "NOTIFY "+postgresstore.Channel)
				sent++
				var start string
				must.Succeed(t, db.QueryRow(`SELECT query_start::text FROM pg_stat_activity WHERE pid = $1`, pid).Scan(&start))
				queries[start] = true
				return len(queries) >= 3
			})
			await.That(t, "all notifications", func() bool { return received.Load() == sent })

			stop()
			<-done
			if left, _ := conn.WaitForNotification(ctx); left != nil {
				t.Errorf("pgx still buffers %+v, want an empty buffer", left)
			}
		})
	}
}

func TestListenerDropsVanishedServer(t *testing.T) {
	t.Parallel()
	config, err := pgx.ParseConfig(postgrestest.Start(t).URL())
	must.Succeed(t, err)
	proxy := servertest.NewProxy(t, net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port))))
	config.DialFunc = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, proxy.Addr())
	}
	conn, err := pgx.ConnectConfig(t.Context(), config)
	must.Succeed(t, err)
	defer closeConn(conn)

	ctx, cancel := context.WithTimeout(t.Context(), await.Timeout)
	defer cancel()
	err = listen(ctx, conn, time.Millisecond, 100*time.Millisecond, func(string) { proxy.BlackHole() })
	if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
		t.Errorf("got %v with the context's error %v, want only the ping to time out", err, ctx.Err())
	}
}
