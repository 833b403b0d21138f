package postgresstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection/register"
)

// A Listen may return nil when its connection has broken. Nobody must be told then that it hears: all
// followers would ask each second, and a warning would say nothing.
func TestAListenThatReturnsDoesNotHear(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := &listener{listen: func(context.Context, string, func(string)) error { return nil }, name: "this"}
		w := &watch{subject: "jobs", told: make(chan struct{}, 1), missed: make(chan struct{}, 1)}
		l.add(w)
		defer l.remove(w)
		time.Sleep(time.Minute)
		if name, warning := l.wakes("jobs"); name != "" || !strings.Contains(warning, errHungUp.Error()) || len(w.missed) != 0 {
			t.Errorf("wakes by %q, warning %q, told %d times", name, warning, len(w.missed))
		}
	})
}

// Each attempt is a login. Who has heard is warned, too, when that is over for long.
func TestAListenThatBreaksIsTriedLessAndLess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		errPassword := errors.New("password authentication failed")
		var attempts int
		l := &listener{name: "this", listen: func(context.Context, string, func(string)) error {
			attempts++
			return errPassword
		}}
		w := &watch{subject: "jobs", told: make(chan struct{}, 1), missed: make(chan struct{}, 1)}
		l.add(w)
		defer l.remove(w)
		l.excused = time.Now() // until its password was changed
		time.Sleep(deafFor / 2)
		if _, warning := l.wakes("jobs"); warning != "" {
			t.Errorf("half a minute later: %q", warning)
		}
		time.Sleep(10 * deafFor)
		if _, warning := l.wakes("jobs"); !strings.Contains(warning, errPassword.Error()) {
			t.Errorf("ten minutes later: %q", warning)
		}
		if attempts > 30 {
			t.Errorf("%d logins in ten minutes", attempts)
		}
	})
}

// After a long outage, the database answers a candidate up to half a minute before the listener tries again.
func TestAnOutageIsNoLackOfWakeUps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := sql.OpenDB(down{})
		defer db.Close()
		l := newTable(db, WithWakeUps(func(context.Context, string, func(string)) error { return io.EOF }))
		w := &watch{subject: "jobs", told: make(chan struct{}, 1), missed: make(chan struct{}, 1)}
		l.add(w)
		defer l.remove(w)
		expect := func(when string, deaf bool) {
			t.Helper()
			if _, warning := l.wakes("jobs"); (warning != "") != deaf || l.IsDeaf("jobs", "") != deaf {
				t.Errorf("%s, it warns of %q, want that it is deaf: %v", when, warning, deaf)
			}
		}
		time.Sleep(10 * deafFor)
		_, _ = l.Load(t.Context(), "jobs", register.Asker{})
		time.Sleep(longestPause)
		expect("after the outage", false)
		time.Sleep(deafFor)
		expect("a minute later", true)
		_, _ = l.Load(t.Context(), "jobs", register.Asker{})
		expect("after the next outage", true)
		l.connected(t.Context(), "server", true, nil)
		expect("once it hears", false)
	})
}

// down is a database that can't be reached.
type down struct{ driver.Connector }

func (down) Connect(context.Context) (driver.Conn, error) { return nil, io.EOF }
