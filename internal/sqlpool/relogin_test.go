package sqlpool

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"
	"testing/synctest"
	"time"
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

func TestReloginBacksOffForEachStatement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &userServer{user: "first"}
		db := sql.OpenDB(server)
		defer db.Close()
		var relogin Relogin
		execute := func(statement string) error {
			return relogin.Do(t.Context(), db, statement, func(err error) bool { return errors.Is(err, errDenied) }, func() error {
				_, err := db.ExecContext(t.Context(), statement)
				return err
			})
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
