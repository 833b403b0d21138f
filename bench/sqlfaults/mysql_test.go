//go:build linux || darwin

package sqlfaults

import (
	"context"
	"database/sql"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/mysqlstore"
)

type mysqlServer struct{ *mysqltest.Server }

func startMySQL(t *testing.T) server {
	return mysqlServer{mysqltest.Start(t, "--max-connections=500")}
}

func (mysqlServer) driver() string { return "mysql" }

func (mysqlServer) url(user, address, name string) string {
	return user + "@tcp(" + address + ")/" + name
}

func (s mysqlServer) create(t *testing.T, name string) (*sql.DB, sqltest.Store) {
	sqltest.Execute(t, sqltest.Open(t, "mysql", s.url("root", s.Addr(), "")), "CREATE DATABASE "+name)
	db := sqltest.Open(t, "mysql", s.url("root", s.Addr(), name)+"?multiStatements=true")
	must.Succeed(t, mysqlstore.CreateTables(t.Context(), db))
	return db, mysqlstore.New(db)
}

func (s mysqlServer) connect(d *database, address string, _ client) (*sql.DB, contract.Store) {
	config, err := mysql.ParseDSN(s.url(d.currentUser(), address, d.name))
	must.Succeed(d, err)
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		open, markClosed := context.WithCancel(context.WithoutCancel(ctx))
		return &slowCommitConn{TCPConn: conn.(*net.TCPConn), delay: &d.commitDelay, closed: open.Done(), markClosed: markClosed}, nil
	}
	must.Succeed(d, config.Apply(mysql.BeforeConnect(func(_ context.Context, config *mysql.Config) error {
		config.User = d.currentUser()
		return nil
	})))
	connector, err := mysql.NewConnector(config)
	must.Succeed(d, err)
	db := sql.OpenDB(connector)
	return db, mysqlstore.New(db)
}

func (mysqlServer) slowCommits(d *database, delay time.Duration) { d.commitDelay.Store(int64(delay)) }

// slowCommitConn delays each response that reports a changed row, because MySQL has no trigger that
// runs once per commit. Unlike on a slow disk, the rows are visible and unlocked in the meantime.
type slowCommitConn struct {
	*net.TCPConn
	delay      *atomic.Int64
	closed     <-chan struct{}
	markClosed func()
}

func (c *slowCommitConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	if !reportsChangedRows(p[:n]) {
		return n, err
	}
	select {
	case <-time.After(time.Duration(c.delay.Load())):
		return n, err
	case <-c.closed:
		return 0, net.ErrClosed
	}
}

func (c *slowCommitConn) Close() error {
	c.markClosed()
	return c.TCPConn.Close()
}

// reportsChangedRows reports whether data is an OK packet with a positive row count. Such a packet
// has three bytes of length, the sequence number 1, the type 0, and then the count.
func reportsChangedRows(data []byte) bool {
	return len(data) > 5 && int(data[0]) == len(data)-4 && string(data[1:5]) == "\x00\x00\x01\x00" && data[5] > 0
}

// refuseLogins occupies the user's only connection, because a limit of zero means no limit.
func (s mysqlServer) refuseLogins(d *database) {
	must.Succeed(d, sqltest.Open(d, "mysql", s.url(d.currentUser(), s.Addr(), "")).PingContext(d.Context()))
	d.execute("ALTER USER " + d.currentUser() + " WITH MAX_USER_CONNECTIONS 1")
}

// addUser sets a limit, because the server counts only the connections of users that have one.
func (mysqlServer) addUser(user string) string {
	return "CREATE USER " + user + " WITH MAX_USER_CONNECTIONS 1000;" + mysqlstore.Grants(user)
}

func (mysqlServer) dropUser(user string) string { return "DROP USER " + user }

func (mysqlServer) lockTable(table string) string { return "LOCK TABLES " + table + " WRITE" }

func (mysqlServer) lockRow(election string) string {
	return "BEGIN; SELECT 1 FROM leader_elections WHERE election = '" + election + "' FOR UPDATE"
}

// grantsPerStatement relies on the time at which a statement started. A grant stores that time in
// both columns, whereas a heartbeat or a release stores it in one.
func (mysqlServer) grantsPerStatement() string {
	return "SELECT COUNT(*) AS n FROM leader_elections WHERE told = stamped GROUP BY told"
}

// laggingReplica also crashes s, in order to copy its files.
func (s mysqlServer) laggingReplica(t *testing.T) (server, func()) {
	replica := s.Backup()("--server-id=2", "--read-only")
	db := sqltest.Open(t, "mysql", s.url("root", replica.Addr(), ""))
	return mysqlServer{replica}, func() { sqltest.Execute(t, db, "SET GLOBAL read_only = 0") }
}
