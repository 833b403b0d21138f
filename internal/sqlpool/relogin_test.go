package sqlpool

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

var errDenied = errors.New("permission denied")

// userServer is a database whose sessions keep the user that they logged in as.
type userServer struct {
	driver.Connector
	user   string // of the next login
	logins int
}

func (s *userServer) Connect(context.Context) (driver.Conn, error) {
	s.logins++
	return userSession{user: s.user}, nil
}

type userSession struct {
	driver.Conn
	user string
}

func (userSession) Close() error { return nil }

// ExecContext permits only the statement that equals the session's user name.
func (s userSession) ExecContext(_ context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	if statement != s.user {
		return nil, errDenied
	}
	return driver.ResultNoRows, nil
}

func denialsOf(isDropped bool) Denials {
	return Denials{
		IsDenied:  func(err error) bool { return errors.Is(err, errDenied) },
		IsDropped: func(context.Context, *sql.Conn) bool { return isDropped },
	}
}

func running(t *testing.T, statement string) func(Querier) error {
	return func(q Querier) error {
		_, err := q.ExecContext(t.Context(), statement)
		return err
	}
}

// The second call is denied while the first is retrying, on a connection that was in use before.
func TestReloginRetriesOverlappingCalls(t *testing.T) {
	server := &userServer{user: "first"}
	db := sql.OpenDB(server)
	defer db.Close()
	inUse, err := db.Conn(t.Context())
	must.Succeed(t, errors.Join(err, db.PingContext(t.Context())))
	server.user = "second"
	var relogin Relogin
	run := running(t, "second")
	must.Succeed(t, relogin.Do(t.Context(), db, "second", denialsOf(false), func(q Querier) error {
		err := run(q)
		if err == nil {
			must.Succeed(t, inUse.Close())
			must.Succeed(t, relogin.Do(t.Context(), db, "second", denialsOf(false), run))
		}
		return err
	}))
}

func TestReloginConfirmsADenialWithoutWaiting(t *testing.T) {
	for name, test := range map[string]struct {
		idle, inUse int
		isDropped   bool
		wantLogins  int
	}{
		"idle pool":             {idle: 1, wantLogins: 1},
		"one other call":        {idle: 1, inUse: 1, wantLogins: 2},
		"busy program":          {idle: 1, inUse: 50, wantLogins: MaxRunning + 1},
		"no idle connections":   {wantLogins: MaxRunning + 2},
		"every user is dropped": {idle: 1, isDropped: true, wantLogins: maxDiscards},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := &userServer{}
				db := sql.OpenDB(server)
				defer db.Close()
				db.SetMaxIdleConns(test.idle)
				for range test.inUse {
					conn, err := db.Conn(t.Context())
					must.Succeed(t, err)
					defer conn.Close()
				}
				must.Succeed(t, db.PingContext(t.Context()))
				before, start := server.logins, time.Now()
				err := new(Relogin).Do(t.Context(), db, "denied", denialsOf(test.isDropped), running(t, "denied"))
				must.Be(t, err, errDenied)
				if got, took := server.logins-before, time.Since(start); got != test.wantLogins || took > 0 {
					t.Errorf("got %d logins in %v, want %d and no delay", got, took, test.wantLogins)
				}
			})
		})
	}
}

func TestReloginBacksOffForEachStatement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &userServer{user: "first"}
		db := sql.OpenDB(server)
		defer db.Close()
		var relogin Relogin
		execute := func(statement string) error {
			return relogin.Do(t.Context(), db, statement, denialsOf(false), running(t, statement))
		}

		for range 6000 {
			if err := execute("optional"); !errors.Is(err, errDenied) {
				t.Fatalf("got %v, want %v", err, errDenied)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if server.logins < 20 || server.logins > 30 {
			t.Errorf("ten minutes of denials caused %d logins, want 20 to 30", server.logins)
		}

		// Neither the other statement's backoff nor an earlier rotation may delay the new login.
		for _, user := range []string{"second", "third", "second"} {
			server.user = user
			if err := execute(user); err != nil {
				t.Errorf("after the rotation to %s: got %v, want nil", user, err)
			}
		}
	})
}
