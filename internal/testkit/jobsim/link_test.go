package jobsim

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/register"
)

// link is one process's connection to the database. It implements register.Register.
type link struct {
	server    *fakedb.DB
	silent    bool          // outages drop requests instead of refusing them
	lag       time.Duration // how late notifications arrive
	onRequest func()        // may be nil
	until     atomic.Int64  // the end of the outage
}

func (l *link) cutOffFor(d time.Duration) { l.until.Store(time.Now().Add(d).UnixNano()) }

// wasCutOffWithin reports whether the link is down, or was down less than d ago.
func (l *link) wasCutOffWithin(d time.Duration) bool {
	return l.until.Load() > time.Now().Add(-d).UnixNano()
}

func (l *link) send(ctx context.Context) error {
	if !l.wasCutOffWithin(0) {
		if l.onRequest != nil {
			l.onRequest()
		}
		return nil
	}
	if l.silent {
		<-ctx.Done()
		return ctx.Err()
	}
	return errors.New("connection refused")
}

func (l *link) Load(ctx context.Context, key string, asker register.Asker) (register.Entry, error) {
	if err := l.send(ctx); err != nil {
		return register.Entry{}, err
	}
	return l.server.Load(ctx, key, asker)
}

func (l *link) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	if err := l.send(ctx); err != nil {
		return register.Entry{}, false, err
	}
	return l.server.Swap(ctx, key, change)
}

func (l *link) Watch(ctx context.Context, key, id string, notify func(register.Entry)) {
	l.server.Watch(ctx, key, id, func(entry register.Entry) {
		switch {
		case l.wasCutOffWithin(0):
		case l.lag == 0:
			notify(entry)
		default:
			time.AfterFunc(l.lag, func() { notify(entry) })
		}
	})
}

func (l *link) Hears(ctx context.Context, key, id string) (bool, error) {
	if err := l.send(ctx); err != nil {
		return false, err
	}
	return l.server.Hears(ctx, key, id)
}
