//go:build linux || darwin

package pgxlisten

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

// A listener keeps pinging while notifications arrive, and loses none of them.
func TestBusyListener(t *testing.T) {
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
				_ = listen(ctx, conn, c.interval, func(string) { received.Add(1) })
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
