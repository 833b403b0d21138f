//go:build linux || darwin

package failover

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/redisstore"
)

// candidate takes part, and is watched doing so.
type candidate struct {
	client   redis.UniversalClient // its own
	election *leaderelection.Election
	followed atomic.Bool
	expired  atomic.Bool // a lease of its own

	renewed atomic.Int64  // times
	last    time.Duration // the last renewal; of the observer's goroutine only
	silence atomic.Int64  // the longest time without one within a term, ns
}

// join has a candidate take part until the test's end.
func (s *scene) join(name string, client redis.UniversalClient) {
	c := &candidate{client: client}
	config := s.settings
	config.InstanceID = name
	var err error
	c.election, err = leaderelection.New(redisstore.New(client, redisstore.WithReplicaAcks(s.kind.acks)), &config,
		leaderelection.WithLogger(slog.New(slog.DiscardHandler)), leaderelection.WithObserver(leaderelection.ObserverFunc(c.observe)))
	must.Succeed(s.t, err)
	var running sync.WaitGroup
	watching, stop := context.WithCancel(context.Background())
	running.Go(func() { _ = c.election.Start(context.Background()) }) // what it returns is the test's doing
	running.Go(func() { c.watch(watching, func(record checker.Record) { s.history.Add(name, record) }) })
	s.t.Cleanup(func() {
		_ = c.election.Stop()
		stop()
		running.Wait()
	})
	s.candidates = append(s.candidates, c)
}

// watch asks, again and again, whether it leads.
func (c *candidate) watch(ctx context.Context, add func(checker.Record)) {
	sampler := checker.NewSampler(checker.Lead, add)
	defer sampler.End()
	for ctx.Err() == nil {
		sampler.Sample(func() (int64, bool) {
			term := c.election.Term() // before the answer, as Sample wants it
			return term, c.election.IsLeader()
		})
		time.Sleep(time.Millisecond)
	}
}

func (c *candidate) observe(event leaderelection.Event) {
	switch event.Kind {
	case leaderelection.Following:
		c.followed.Store(true)
	case leaderelection.TermEnded:
		c.expired.Store(c.expired.Load() || errors.Is(event.Err, leaderelection.ErrLeaseExpired))
	case leaderelection.Elected:
		c.last = checker.At(event.Time)
	case leaderelection.Renewed:
		now := checker.At(event.Time)
		c.silence.Store(max(c.silence.Load(), int64(now-c.last)))
		c.last = now
		c.renewed.Add(1)
	}
}

// die ends the candidate as kill -9 does, for all that Redis and the others see: nothing is released.
func (c *candidate) die() {
	_ = c.client.Close()
	go func() { _ = c.election.Stop() }()
}
