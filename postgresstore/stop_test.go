//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

// Each work is stopped in the middle of a call, and joins the errors of its cleanup as a careful
// program does.
func TestCleanStopWithRealClients(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	for name, work := range map[string]func(t *testing.T, ctx context.Context, stop func()) error{
		"pgx in a transaction": func(t *testing.T, ctx context.Context, stop func()) error {
			conn, err := pgx.Connect(ctx, url)
			must.Succeed(t, err)
			tx, err := conn.Begin(ctx)
			must.Succeed(t, err)
			time.AfterFunc(100*time.Millisecond, stop)
			_, err = tx.Exec(ctx, "SELECT pg_sleep(3600)")
			cleanup := context.WithoutCancel(ctx)
			return errors.Join(err, tx.Rollback(cleanup), tx.Rollback(cleanup), conn.Close(cleanup))
		},
		"database/sql on one connection": func(t *testing.T, ctx context.Context, stop func()) error {
			conn, err := open(t, "pgx", url).Conn(ctx)
			must.Succeed(t, err)
			time.AfterFunc(100*time.Millisecond, stop)
			_, err = conn.ExecContext(ctx, "SELECT pg_sleep(3600)")
			_, cleanupErr := conn.ExecContext(context.WithoutCancel(ctx), "SELECT pg_advisory_unlock_all()")
			return errors.Join(err, cleanupErr, conn.Close())
		},
		"pgx at its second host": func(t *testing.T, ctx context.Context, stop func()) error {
			silent := listenOnLoopback(t)
			go func() {
				if conn, err := silent.Accept(); err == nil {
					t.Cleanup(func() { _ = conn.Close() })
					stop()
				}
			}()
			_, err := pgx.Connect(ctx, "postgres://app@127.0.0.1:1,"+silent.Addr().String()+"/jobs")
			return err
		},
		"net/http": func(t *testing.T, ctx context.Context, stop func()) error {
			listener := listenOnLoopback(t)
			server := http.Server{ReadHeaderTimeout: time.Minute}
			context.AfterFunc(ctx, func() { _ = server.Close() })
			stop()
			return errors.Join(server.Serve(listener), listener.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			election, err := leaderelection.New(memstore.New(), &leaderelection.Config{LockTTL: time.Hour})
			must.Succeed(t, err)
			running, stop := context.WithCancel(t.Context())
			defer stop()
			var returned error
			must.Succeed(t, election.Lead(running, func(ctx context.Context) error {
				returned = work(t, ctx, stop)
				return returned
			}))
			if returned == nil {
				t.Error("the work returned nil, want the errors of its interruption")
			}
		})
	}
}

func listenOnLoopback(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}
