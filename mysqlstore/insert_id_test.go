//go:build linux || darwin

package mysqlstore_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/register"
)

// These wrappers drop the insert ID from each result, which carries the server's time.
type (
	connectorWithoutID struct{ driver.Connector }
	connWithoutID      struct{ driver.Conn }
	stmtWithoutID      struct{ driver.Stmt }
	resultWithoutID    struct{ driver.Result }
)

func (c connectorWithoutID) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	return connWithoutID{conn}, err
}

func (c connWithoutID) Prepare(query string) (driver.Stmt, error) {
	stmt, err := c.Conn.Prepare(query)
	return stmtWithoutID{stmt}, err
}

func (s stmtWithoutID) Exec(args []driver.Value) (driver.Result, error) {
	result, err := s.Stmt.Exec(args) //nolint:staticcheck // the wrapper hides ExecContext
	return resultWithoutID{result}, err
}

func (resultWithoutID) LastInsertId() (int64, error) { return 0, nil }

func TestSwapKnowsTheTimeWithoutAnInsertID(t *testing.T) {
	t.Parallel()
	config, err := mysql.ParseDSN(address(start(t).Addr()))
	must.Succeed(t, err)
	connector, err := mysql.NewConnector(config)
	must.Succeed(t, err)
	db := sql.OpenDB(connectorWithoutID{connector})
	defer db.Close()
	r := mysqlstore.NewRegister(db)
	loaded, err := r.Load(t.Context(), "jobs", register.Requester{ID: "a"})
	must.Succeed(t, err)

	written, swapped, err := r.Swap(t.Context(), "jobs", register.Change{
		Record:  register.Record{Term: 1, Claim: "claim", Holder: "a", TTL: time.Minute, Lease: time.Minute, Stamp: 1},
		Version: loaded.Version, Stamped: true, Leads: true,
	})
	if err != nil || !swapped || written.Now.Before(loaded.Now) {
		t.Errorf("got swapped %v at %v, error %v; want a swap after %v", swapped, written.Now, err, loaded.Now)
	}
}
