//go:build linux || darwin

package demo

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/redisregister"
)

// patience is how much longer than it should take the demo waits for anything, on a busy machine.
const patience = 15 * time.Second

// play is a performance: a Redis, three candidates, and acts, one after another.
type play struct {
	settings checker.Settings  // of every candidate, but for its ID
	embedded *fakeredis.Server // nil: the Redis is somebody's, and we touch nothing but the election's keys
	client   redis.UniversalClient
	history  checker.History
	began    time.Time
	out      io.Writer // nil on a terminal, where a view shows what follows

	mu         sync.Mutex
	candidates []*candidate
	act        act
	said       string
	outcomes   []outcome
}

// candidate is one process after the other.
type candidate struct {
	id       string
	process  *checker.Process // nil once it was stopped or killed
	runs     int
	state    state
	timeline []string // for a view: a character for each span
}

// state is what was done to a candidate.
type state string

const (
	follows state = "follows" // or leads
	leads   state = "leads"
	stopped state = "stopped"
	killed  state = "killed"
	frozen  state = "frozen"
	hangs   state = "hangs"
)

func newPlay(chosen Settings) (*play, error) {
	ttl := chosen.TTL
	if ttl < leaderelection.MinLockTTL {
		return nil, fmt.Errorf("--ttl %v: use at least %v", ttl, leaderelection.MinLockTTL)
	}
	p := &play{
		began:      time.Now(),
		candidates: []*candidate{{id: "a"}, {id: "b"}, {id: "c"}},
		settings: checker.Settings{
			URL: chosen.RedisURL, Key: "leader-demo:" + rand.Text()[:8], Pace: 200 * time.Microsecond, Watchdog: ttl,
			TTL: ttl, Heartbeat: ttl * 3 / 10, Retry: ttl / 5, // in the proportions of the defaults
		},
	}
	if chosen.RedisURL == "" {
		// As if up for a while: a server that has only just started may have lost
		// its memory, and nobody would lead for a TTL.
		p.embedded = fakeredis.New(fakeredis.WithUptime(time.Hour))
		if err := p.embedded.Start(); err != nil {
			return nil, fmt.Errorf("starting the embedded Redis: %w", err)
		}
		p.settings.URL = "redis://" + p.embedded.Addr()
	}
	var err error
	if p.client, err = chosen.Connect(p.settings.URL); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := p.client.Ping(ctx).Err(); err != nil {
		p.close()
		return nil, fmt.Errorf("reaching Redis: %w", err)
	}
	return p, nil
}

// close ends every process, by its pid, and removes what is left in Redis.
func (p *play) close() {
	for _, c := range p.candidates {
		if c.process != nil {
			c.process.Kill()
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_ = p.loseData(ctx) // what can't be deleted expires within days
	_ = p.client.Close()
	if p.embedded != nil {
		p.embedded.Close()
	}
}

// startMissing starts a process for every candidate that has none.
func (p *play) startMissing() error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program, to start candidates: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.candidates {
		if c.process != nil {
			continue
		}
		c.runs++
		settings := p.settings
		settings.ID = c.id
		c.process, err = checker.Start(fmt.Sprintf("%s#%d", c.id, c.runs), []string{program, "demo", "candidate"}, settings, &p.history)
		if err != nil {
			return err
		}
		c.state = follows
	}
	return nil
}

// idOf is the candidate that led.
func idOf(term checker.Reign) string {
	id, _, _ := strings.Cut(term.Process, "#")
	return id
}

// note notes what was done to a candidate.
func (p *play) note(c *candidate, now state) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.state = now
}

// remove notes that a candidate's process ends, and returns the process.
func (p *play) remove(c *candidate, now state) *checker.Process {
	p.mu.Lock()
	defer p.mu.Unlock()
	process := c.process
	c.process, c.state = nil, now
	return process
}

// leader waits until one leads, and the others know.
func (p *play) leader(ctx context.Context) (leader *candidate, term checker.Reign, err error) {
	err = p.await(ctx, "a leader", func() bool {
		leader, term = p.current()
		return leader != nil && p.othersKnow(leader, term.Term)
	})
	return leader, term, err
}

// fresh is how old the last word of a leader may be. It says something every 10 ms.
const fresh = 100 * time.Millisecond

// current returns who leads by its own last word, nil if nobody does. p.mu is held.
func (p *play) current() (*candidate, checker.Reign) {
	term, ok := p.history.Latest()
	if ok && checker.Now()-term.Last <= fresh {
		for _, c := range p.candidates {
			if c.process != nil && c.process.Name == term.Process && c.state == follows {
				return c, term
			}
		}
	}
	return nil, term
}

func (p *play) othersKnow(leader *candidate, term int64) bool {
	for _, c := range p.candidates {
		if c != leader && c.process != nil && !p.history.Told(c.process.Name, func(r checker.Record) bool { return r.What == "following" && r.Term == term }) {
			return false
		}
	}
	return true
}

// successor waits until another process leads. On a busy machine, the same one may lead once more before.
func (p *play) successor(ctx context.Context, old checker.Reign) (next checker.Reign, err error) {
	err = p.await(ctx, "a new leader", func() (ok bool) {
		next, ok = p.history.Latest()
		return ok && next.First > old.First && next.Process != old.Process
	})
	return next, err
}

// await waits until the condition holds, which is asked with p.mu held. It fails if a candidate ends by itself.
func (p *play) await(ctx context.Context, what string, condition func() bool) error {
	holds := func() (bool, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		return condition(), p.missing()
	}
	limit := 3*p.settings.TTL + patience
	for began := time.Now(); time.Since(began) < limit; {
		if yes, err := holds(); yes || err != nil {
			return err
		}
		if err := sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("waited %v for %s, in vain", limit, what)
}

// missing returns an error if a candidate has ended by itself.
func (p *play) missing() error {
	for _, c := range p.candidates {
		if c.process != nil && c.process.HasEnded() {
			return fmt.Errorf("candidate %s ended by itself:\n%s", c.id, c.process.Log())
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// leaseEnd returns when the lease ends that a dead leader has left behind, 0 if that isn't known. It is the
// earliest moment that can be, so that no measurement from there looks better than it is.
func (p *play) leaseEnd(ctx context.Context) time.Duration {
	asked := checker.Now()
	left, err := p.client.PTTL(ctx, p.settings.Key).Result()
	if err != nil || left <= 0 {
		return 0
	}
	return asked + left
}

// loseData makes Redis forget the election: by a restart without data where
// it is ours, and else by deleting the demo's own keys.
func (p *play) loseData(ctx context.Context) error {
	if p.embedded != nil {
		p.embedded.Restart()
		return nil
	}
	return p.client.Del(ctx, append(redisregister.NamesOf(p.settings.Key).Keys(), p.settings.InfoKey())...).Err()
}

// lossText says what loseData does.
func (p *play) lossText() string {
	if p.embedded != nil {
		return "Redis restarts, empty"
	}
	return "all keys of the election are deleted (and nothing else: this Redis is yours)"
}
