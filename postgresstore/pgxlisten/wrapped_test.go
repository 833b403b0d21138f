//go:build linux || darwin

package pgxlisten

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/postgresstore"
)

// tracedConnector wraps its connections as otelsql does.
type tracedConnector struct{ driver.Connector }

func (c tracedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	return tracedConn{conn}, err
}

type tracedConn struct{ driver.Conn }

func (c tracedConn) Raw() driver.Conn { return c.Conn }

func TestOnListensThroughAWrappedDriver(t *testing.T) {
	url := postgrestest.Start(t).URL()
	db := sqltest.Open(t, "pgx", url)
	sqltest.Execute(t, db, postgresstore.Schema)
	config, err := pgx.ParseConfig(url)
	must.Succeed(t, err)
	traced := sql.OpenDB(tracedConnector{stdlib.GetConnector(*config)})
	defer func() { _ = traced.Close() }()

	election, err := leaderelection.New(postgresstore.New(db, On(traced)), leaderelection.NewConfig("jobs"))
	must.Succeed(t, err)
	go func() { _ = election.Start(t.Context()) }()
	defer func() { _ = election.Stop() }()
	await.Success(t, "a listening session", func() error {
		const listeners = `SELECT pid FROM pg_stat_activity WHERE query LIKE 'LISTEN %'`
		return db.QueryRow(listeners).Scan(new(int))
	})
}
