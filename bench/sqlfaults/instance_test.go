//go:build linux || darwin

package sqlfaults

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// client describes how an instance reaches its database.
type client struct {
	idle, open    int           // the pool's limits; zero keeps the default
	roundTrip     time.Duration // zero means a millisecond
	login         time.Duration // how long a new connection takes
	usesPQ        bool          // instead of pgx
	listensOnPool bool          // uses pgxlisten.On instead of pgxlisten.To
}

func (c client) needsPostgres() bool { return c.usesPQ || c.listensOnPool }

// instance stands for one process of an application.
type instance struct {
	*database
	host  string
	store contract.Store
	pool  *sql.DB           // nil in a rival
	proxy *servertest.Proxy // nil in a rival

	ctx     context.Context
	cancel  func()
	running sync.WaitGroup
}

// newRival returns an instance that connects directly, as the administrator.
func (d *database) newRival() *instance {
	in := &instance{database: d, host: randomName(), store: d.direct}
	in.ctx, in.cancel = context.WithCancel(d.Context())
	d.Cleanup(in.stop)
	return in
}

// newInstance returns an instance with its own pool and proxy.
func (d *database) newInstance(c client) *instance {
	in := &instance{database: d, host: randomName(), proxy: servertest.NewProxy(d, d.server.Addr())}
	in.ctx, in.cancel = context.WithCancel(d.Context())
	in.proxy.Delay(cmp.Or(c.roundTrip, time.Millisecond) / 2)
	in.proxy.DelayConnections(c.login)
	in.pool, in.store = d.server.connect(d, in.proxy.Addr(), c)
	in.pool.SetMaxOpenConns(c.open)
	if c.idle > 0 {
		in.pool.SetMaxIdleConns(c.idle)
	}
	d.Cleanup(func() {
		in.proxy.Cut() // ends the calls that hang
		in.stop()
		_ = in.pool.Close()
	})
	return in
}

// start calls run in the background, and expects it to continue until the instance stops.
func (in *instance) start(run func(context.Context) error) {
	in.running.Go(func() {
		if err := run(in.ctx); in.ctx.Err() == nil {
			in.Errorf("a candidacy ended with %v, want it to continue", err)
		}
	})
}

// stop shuts the instance down gracefully.
func (in *instance) stop() {
	in.cancel()
	in.running.Wait()
}

func (in *instance) logger() leaderelection.Option {
	if *logs {
		return leaderelection.WithLogger(slog.With("test", in.Name(), "host", in.host))
	}
	return leaderelection.WithLogger(slog.New(slog.DiscardHandler))
}

func (in *instance) config(name string) *leaderelection.Config {
	config := leaderelection.NewConfig(name)
	config.Hostname = in.host
	return config
}

func (in *instance) election(name string, options ...leaderelection.Option) *leaderelection.Election {
	election, err := leaderelection.New(in.store, in.config(name), append(options, in.logger())...)
	must.Succeed(in, err)
	return election
}

// terms counts an instance's terms in some elections.
type terms struct {
	elections    int
	begun, ended atomic.Int64
}

// campaign joins the named elections.
func (in *instance) campaign(names []string) *terms {
	counts := &terms{elections: len(names)}
	work := func(ctx context.Context) error {
		counts.begun.Add(1)
		<-ctx.Done()
		counts.ended.Add(1)
		return ctx.Err()
	}
	for _, name := range names {
		election := in.election(name)
		in.start(func(ctx context.Context) error { return election.Lead(ctx, work) })
	}
	return counts
}

// awaitAll waits until the instance leads all of the elections.
func (c *terms) awaitAll(timeout time.Duration) error {
	led := func() int { return int(c.begun.Load() - c.ended.Load()) }
	if !happensWithin(timeout, func() bool { return led() == c.elections }) {
		return fmt.Errorf("the instance leads %d elections after %v, want %d", led(), timeout, c.elections)
	}
	return nil
}

// setupTimeout limits the waits whose length is not being tested.
const setupTimeout = 45 * time.Second

// happensWithin is like await.That, but does not fail the test, which may be repeated.
func happensWithin(timeout time.Duration, happens func() bool) bool {
	for deadline := time.Now().Add(timeout); !happens(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// numbered returns n election names.
func numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint(prefix, "-", i)
	}
	return names
}
