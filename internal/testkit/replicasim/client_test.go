package replicasim

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/redisclient"
	"example.com/leaderelection/internal/redisregister"
)

// These are the timeouts and limits of a client from redisstore's constructors.
const (
	readTimeout     = 3 * time.Second
	sentinelTimeout = time.Second
	attempts        = 4
)

// A client is the [redisregister.Server] of one instance. The lock of the run protects its fields.
type client struct {
	redisregister.Server // the simulation calls no other method
	*run
	host
	checks       redisregister.Checks
	requiredAcks int
	isAdmin      bool // it only sends admin requests

	idle         []*conn
	maxIdleTime  time.Duration
	isBusy       bool
	noDialUntil  time.Duration // until then, new connections fail, as in an outage of DNS
	listed       []*sentinel   // in its options
	discovered   []*sentinel
	sentinel     *sentinel // the one that it listens to
	announced    *server   // by that sentinel
	refreshed    time.Duration
	refreshEvery time.Duration // of rueidis under Sentinel
	owner        *server       // in a Cluster
	seen         observations
}

type conn struct {
	server       *server
	session      int
	isPooled     bool
	opened, used time.Duration
}

func (r *run) newClient(h host) *client {
	c := &client{run: r, host: h, owner: r.newest, isBusy: r.chance(0.3), seen: newObservations(r.now)}
	config := &leaderelection.Config{LockTTL: r.ttl}
	c.maxIdleTime = redisclient.MaxIdleTime(config)
	c.refreshEvery = redisclient.ResponseTimeout(config)
	isOurs := r.random.Float64() >= r.otherClients
	switch r.layout {
	case cluster:
		c.checks.Cluster = c
		if !r.respondsTo(&c.host, &c.owner.process) {
			c.refreshOwner()
		}
		return c
	case sentinels:
		c.listed = r.liveSentinels()
		r.random.Shuffle(len(c.listed), func(i, j int) { c.listed[i], c.listed[j] = c.listed[j], c.listed[i] })
		if r.listsOneSentinel {
			c.listed = c.listed[:1]
		}
		c.checks.Sentinels = &redisregister.Sentinels{Connect: c.connectToSentinel}
		for _, s := range c.listed {
			c.checks.Sentinels.Addrs = append(c.checks.Sentinels.Addrs, s.addr)
		}
	case address:
		if isOurs && r.random.Float64() < r.commands {
			c.checks.Lifetime = r.ttl / 2
		}
	}
	// The other clients are rueidis under Sentinel, and the program's own behind an address.
	c.checks.MayMove = isOurs
	c.checks.Connect = c.connect
	return c
}

func (c *client) describe() string {
	switch {
	case c.layout == cluster:
		return "a Cluster client"
	case c.checks.Lifetime > 0:
		return "the client of the leader command"
	case c.checks.MayMove:
		return "a client from redisstore"
	case c.layout == sentinels:
		return "a client from rueidisstore"
	default:
		return "the program's own client"
	}
}

func (c *client) Check() error                  { return nil }
func (c *client) Checks() *redisregister.Checks { return &c.checks }

func (c *client) Eval(ctx context.Context, e redisregister.Eval) (any, error) {
	reply, _, err := c.evalWithRetries(ctx, e)
	return reply, err
}

// evalWithRetries retries on a new connection, as go-redis does.
func (c *client) evalWithRetries(ctx context.Context, e redisregister.Eval) (reply any, acknowledged int64, err error) {
	if caller, ok := ctx.Value(candidateKey{}).(*candidate); ok {
		caller.separate()
		defer func() { caller.active = c.clock() }()
	}
	for attempt := range attempts {
		reply, acknowledged, err = c.evalOnce(ctx, e, attempt == 0)
		if err == nil || ctx.Err() != nil {
			break
		}
		if c.layout == cluster {
			c.lock()
			c.refreshOwner()
			c.unlock()
		}
	}
	return reply, acknowledged, err
}

// evalOnce returns its connection to the pool if it succeeds.
func (c *client) evalOnce(ctx context.Context, e redisregister.Eval, isFirst bool) (reply any, acknowledged int64, err error) {
	election := e.Keys[0]
	open := c.takeIdle(isFirst)
	if open == nil {
		open, err = c.dial(ctx, "", election)
		if err != nil {
			return nil, 0, err
		}
		open.isPooled = true
	}
	var w *wait
	var isBlocked bool
	reply, err = c.send(ctx, open, election, func(s *server, sent time.Duration) (any, error) {
		reply, err := c.eval(s, e)
		if err != nil {
			return nil, err
		}
		c.observe(s, e, sent)
		if e.Replicas > 0 {
			w = &wait{election: election, needed: e.Replicas, until: c.now + e.WaitTimeout, acknowledged: make(map[*server]bool)}
			isBlocked = !c.poll(s, w)
		}
		return reply, nil
	})
	if err == nil && isBlocked {
		err = c.block(ctx, open, w)
	}
	if err != nil {
		return nil, 0, err
	}
	c.lock()
	defer c.unlock()
	open.used = c.now
	c.idle = append(c.idle, open)
	if w != nil {
		acknowledged = int64(len(w.acknowledged))
	}
	return reply, acknowledged, nil
}

// send executes a request on a connection.
func (c *client) send(ctx context.Context, open *conn, subject string, execute func(*server, time.Duration) (any, error)) (any, error) {
	s := open.server
	return c.exchange(ctx, exchange{
		from: &c.host, to: &s.process, subject: subject, timeout: readTimeout,
		execute: func(sent time.Duration) (reply any, delay time.Duration, err error) {
			if open.session != s.session {
				return nil, 0, errClosed
			}
			c.readReports(s, sent) // a server that resumes reads its connections in order
			reply, err = execute(s, sent)
			if s.lateUntil > c.now && open.isPooled {
				delay = s.lateBy
			}
			return reply, delay, err
		},
	})
}

// takeIdle returns nil if the request needs a new connection. In a busy program, the last connection is
// sometimes in use, so a first attempt then takes another one.
func (c *client) takeIdle(isFirst bool) *conn {
	c.lock()
	defer c.unlock()
	c.seen.send(c.now)
	c.listen()
	c.idle = slices.DeleteFunc(c.idle, func(open *conn) bool {
		isOld := c.checks.Lifetime > 0 && c.now-open.opened > c.checks.Lifetime
		return isOld || c.now-open.used > c.maxIdleTime || (c.layout == cluster && open.server != c.owner)
	})
	i := len(c.idle) - 1
	if c.isBusy && isFirst && c.noise(4, c.now, c.name) == 0 {
		i--
	}
	if i < 0 {
		return nil
	}
	open := c.idle[i]
	c.idle = slices.Delete(c.idle, i, i+1)
	return open
}

var errNoDNS = errors.New("no such host")

// dial opens a connection to the given address, or else to the server that the client takes for the primary.
func (c *client) dial(ctx context.Context, addr, subject string) (*conn, error) {
	c.lock()
	target := c.operator.routes[c.zone]
	hasDNS := c.noDialUntil <= c.now
	switch {
	case addr != "":
		target = c.serverAt(addr)
	case c.layout == cluster:
		target = c.owner
	}
	c.unlock()
	if !hasDNS {
		time.Sleep(time.Millisecond + c.noise(time.Millisecond, c.clock(), c.name, subject))
		return nil, errNoDNS
	}
	if addr == "" && c.layout == sentinels {
		var err error
		target, err = c.askForPrimary(ctx, subject)
		if err != nil {
			return nil, err
		}
	}
	open := &conn{server: target}
	_, err := c.exchange(ctx, exchange{
		from: &c.host, to: &target.process, subject: subject, timeout: readTimeout,
		execute: func(time.Duration) (any, time.Duration, error) {
			if target.fullUntil > c.now {
				return nil, 0, errors.New("ERR max number of clients reached")
			}
			open.session = target.session
			open.opened = c.now
			return nil, 0, nil
		},
	})
	return open, err
}

// connect is the client's [redisregister.Connect].
func (c *client) connect(ctx context.Context, addr string, use func(redisregister.Command) error) error {
	subject := purposeOf(ctx)
	open, err := c.dial(ctx, addr, subject)
	if err != nil {
		return err
	}
	return use(c.commandOn(ctx, open, subject))
}

// purposeOf distinguishes checks that start in the same instant. Each kind has its own timeout.
func purposeOf(ctx context.Context) string {
	deadline, _ := ctx.Deadline()
	return time.Until(deadline).String()
}

func (c *client) commandOn(ctx context.Context, open *conn, subject string) redisregister.Command {
	return func(args ...string) (any, error) {
		return c.send(ctx, open, subject, func(s *server, _ time.Duration) (any, error) { return c.command(s, args) })
	}
}
