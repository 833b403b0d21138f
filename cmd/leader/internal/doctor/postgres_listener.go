package doctor

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"database/sql"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// checkListener checks the address in a PostgreSQL URL's listen parameter, if there is one.
// Instances connect to that address to receive notifications. The check at most warns, because
// followers poll if they get no notifications.
func (t otherTarget) checkListener(ctx context.Context, r *Result) {
	server, isPostgres := t.backend().(stores.Postgres)
	if !isPostgres || server.Listener == nil {
		return
	}
	const (
		effect = ", so a handover can take up to --retry"
		remedy = "set listen= in the URL to the host and port of the PostgreSQL server that holds the elections"
	)
	ctx, cancel := context.WithTimeout(ctx, 2*t.timeout) // one timeout to connect, and one to be notified
	defer cancel()
	conn, err := server.Listener.Conn(ctx)
	if err != nil {
		advice := remedy + ", and check that this user may log in there"
		if _, isWrongName := errors.AsType[x509.HostnameError](err); isWrongName {
			advice = "use a name in listen= that the server's certificate covers or, " +
				"if the CA is your own, set sslmode=verify-ca and sslrootcert=FILE in the URL"
		}
		r.warn("the listener cannot connect to the listen= address"+effect+": "+text.OneLine(reason(err)), advice)
		return
	}
	defer func() { _ = conn.Close() }()
	withTimeout(ctx, t.timeout, func(ctx context.Context) { err = sendTestNotification(ctx, server.DB, conn) })
	switch {
	case errors.Is(err, errNotDelivered):
		r.warn("a test notification did not reach the listen= address"+effect, remedy+", not to a pooler in transaction mode")
	case err != nil:
		r.unknown("whether notifications reach the listen= address", err, remedy)
	default:
		r.note("a test notification reached the listen= address")
	}
}

var errNotDelivered = errors.New("the notification was not delivered")

// sendTestNotification sends a notification through pool, and waits until listener receives it. It
// uses its own channel, so that no instance is woken up.
func sendTestNotification(ctx context.Context, pool *sql.DB, listener *sql.Conn) error {
	channel := "leader_doctor_" + strings.ToLower(rand.Text())
	if _, err := listener.ExecContext(ctx, "LISTEN "+channel); err != nil {
		return err
	}
	if _, err := pool.ExecContext(ctx, "NOTIFY "+channel); err != nil {
		return err
	}
	return listener.Raw(func(raw any) error {
		_, err := raw.(*stdlib.Conn).Conn().WaitForNotification(ctx)
		if err != nil && ctx.Err() != nil {
			return errNotDelivered
		}
		return err
	})
}
