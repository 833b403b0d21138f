package mysqlstore_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-sql-driver/mysql"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/mysqlstore"
	"example.com/leaderelection/register"
)

// failingPool returns a pool whose connection attempts end with the error of fail.
func failingPool(t *testing.T, fail func(context.Context) error) *sql.DB {
	t.Helper()
	config := mysql.NewConfig()
	must.Succeed(t, config.Apply(mysql.BeforeConnect(func(ctx context.Context, _ *mysql.Config) error { return fail(ctx) })))
	connector, err := mysql.NewConnector(config)
	must.Succeed(t, err)
	db := sql.OpenDB(connector)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func TestPollBacksOff(t *testing.T) {
	for name, test := range map[string]struct {
		err         error
		takes       time.Duration
		least, most int64 // polls in a minute
	}{
		"a failed handshake": {err: errors.New("bad certificate"), least: 12, most: 16},
		"a slow failure":     {err: errors.New("timeout"), takes: 4 * time.Second, least: 12, most: 16},
		"a locked table":     {err: &mysql.MySQLError{Number: 1205}, takes: time.Second, least: 50, most: 51},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var polls atomic.Int64
				db := failingPool(t, func(ctx context.Context) error {
					polls.Add(1)
					select {
					case <-ctx.Done():
					case <-time.After(test.takes):
					}
					return test.err
				})
				mysqlstore.NewRegister(db).(register.Watcher).Watch(t.Context(), "jobs", "", func(register.Entry) {})
				time.Sleep(time.Minute)
				if got := polls.Load(); got < test.least || got > test.most {
					t.Errorf("got %d polls in a minute, want %d to %d", got, test.least, test.most)
				}
			})
		})
	}
}

// emptyServer is a connector whose queries return no rows. It refuses connections until it is up.
type emptyServer struct {
	driver.Connector
	isUp atomic.Bool
}

func (s *emptyServer) Connect(context.Context) (driver.Conn, error) {
	if !s.isUp.Load() {
		return nil, errors.New("connection refused")
	}
	return emptyConn{}, nil
}

type emptyConn struct{ driver.Conn }

func (emptyConn) Close() error { return nil }

func (emptyConn) QueryContext(context.Context, string, []driver.NamedValue) (driver.Rows, error) {
	return emptyRows{}, nil
}

type emptyRows struct{}

func (emptyRows) Columns() []string         { return nil }
func (emptyRows) Close() error              { return nil }
func (emptyRows) Next([]driver.Value) error { return io.EOF }

func TestPollResumesWhenAnotherStatementSucceeds(t *testing.T) {
	for outage := 10 * time.Second; outage < 15*time.Second; outage += time.Second {
		synctest.Test(t, func(t *testing.T) {
			server := new(emptyServer)
			db := sql.OpenDB(server)
			defer func() { _ = db.Close() }()
			store := mysqlstore.New(db, mysqlstore.WithDatabase("jobs"))
			watcher := mysqlstore.WatcherOf(store)
			var hasPolled atomic.Bool
			watcher.Watch(t.Context(), "jobs", "", func(register.Entry) { hasPolled.Store(true) })
			time.Sleep(outage)

			server.isUp.Store(true)
			_, err := store.Elections(t.Context())
			must.Succeed(t, err)
			time.Sleep(250 * time.Millisecond)
			if !hasPolled.Load() {
				t.Errorf("after an outage of %v: got no poll, want one within 250ms of a successful statement", outage)
			}
		})
	}
}

// The error is injected, because a server never blocks the loopback address.
func TestBlockedHostIsExplainedAndRetried(t *testing.T) {
	db := failingPool(t, func(context.Context) error { return &mysql.MySQLError{Number: 1129} })
	_, err := mysqlstore.New(db).Read(t.Context(), contract.Candidate{Key: "jobs"})
	if !errkind.IsRejection(err) || errkind.IsPermanent(err) || !strings.Contains(err.Error(), "max_connect_errors") {
		t.Errorf("got %v, want a temporary rejection that names max_connect_errors", err)
	}
}
