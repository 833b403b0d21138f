// Package pgxlisten uses pgx to receive the notifications that wake the followers of a
// [postgresstore.Store]. The Store itself can use a different driver.
package pgxlisten

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/postgresstore"
)

// To returns an option that makes a Store listen for notifications on one dedicated connection to
// url. The URL must point directly to PostgreSQL if the elections go through pgbouncer in
// transaction mode, which does not forward notifications. It may contain the parameters of a
// pgxpool, such as pool_max_conns.
func To(url string) postgresstore.Option {
	return postgresstore.WithWakeUps(func(ctx context.Context, name string, notify func(string)) error {
		pool, err := pgxpool.ParseConfig(url) // removes the pool's parameters, which the server rejects
		if err != nil {
			return err
		}
		config := pool.ConnConfig
		config.RuntimeParams["application_name"] = name
		if config.ConnectTimeout == 0 {
			// Without a timeout, an unresponsive host would keep pgx from trying the next host.
			config.ConnectTimeout = pingInterval / 2
		}
		conn, err := pgx.ConnectConfig(ctx, config)
		if err != nil {
			return err
		}
		defer closeConn(conn)
		return listen(ctx, conn, notify)
	})
}

// On returns an option that makes a Store listen for notifications on a connection taken from db,
// which must use the pgx driver. The Store keeps that connection while it listens. Use On when a
// URL cannot describe how to connect, for example when passwords are short-lived tokens.
func On(db *sql.DB) postgresstore.Option {
	return postgresstore.WithWakeUps(func(ctx context.Context, name string, notify func(string)) error {
		conn, err := db.Conn(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		return conn.Raw(func(driver any) error {
			pgxConn, isPgx := driver.(*stdlib.Conn)
			if !isPgx {
				return errors.New("pgxlisten.On requires a *sql.DB that uses the pgx driver: use pgxlisten.To(url) instead")
			}
			defer closeConn(pgxConn.Conn()) // a listening connection must not be reused by the pool
			if _, err := pgxConn.Conn().Exec(ctx, "SELECT set_config('application_name', $1, false)", name); err != nil {
				return err
			}
			return listen(ctx, pgxConn.Conn(), notify)
		})
	})
}

// pingInterval is how long the connection may be idle before it is checked with a ping.
const pingInterval = 10 * time.Second

func listen(ctx context.Context, conn *pgx.Conn, notify func(string)) error {
	if _, err := conn.Exec(ctx, "LISTEN "+postgresstore.Channel); err != nil {
		return err
	}
	notify("")
	for {
		waitCtx, cancel := context.WithTimeout(ctx, pingInterval)
		notification, err := conn.WaitForNotification(waitCtx)
		timedOut := waitCtx.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case err == nil:
			notify(notification.Payload)
		case !timedOut:
			return err
		default:
			if err := ping(ctx, conn); err != nil {
				return err
			}
		}
	}
}

func ping(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, pingInterval/2)
	defer cancel()
	return conn.Ping(ctx)
}

func closeConn(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx)
}
