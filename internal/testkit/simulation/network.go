package simulation

import (
	"context"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/leaderelection/register"
)

// effect is something that is wrong with a link for a while.
type effect int

const (
	delaysRequests effect = iota
	delaysAnswers
	losesRequests
	losesAnswers
	blackHole // both
	refuses   // connections
	repeats   // requests, as a client does that re-sends
	effects
)

// link is one candidate's way to the server and back: several connections, so that messages may overtake each
// other. It outlasts the candidate's processes.
type link struct {
	world   *world
	host    *host
	erases  bool        // its candidate is of v0.1.0
	deaf    bool        // no watch begins
	cutOff  atomic.Bool // with the old primary
	plan    Plan
	seed    uint64
	trouble func(until time.Time) // told how long something is wrong

	onRequest, onAnswer trap

	mu    sync.Mutex
	open  map[*call]bool
	drawn map[string]uint64 // how often, by what for
	until [effects]time.Time
	by    [effects]time.Duration
}

func newLink(w *world, seed uint64) *link {
	return &link{world: w, host: w.host, plan: w.plan, seed: seed, trouble: w.trouble, open: map[*call]bool{}, drawn: map[string]uint64{}}
}

// suffer begins an effect.
func (l *link) suffer(e effect, length, by time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if until := time.Now().Add(length); until.After(l.until[e]) {
		l.until[e] = until
	}
	l.by[e] = by
}

// suffers reports whether an effect lasts. mu is held.
func (l *link) suffers(e effect) bool { return time.Now().Before(l.until[e]) }

// draw returns a duration up to most that depends on the seed, on what it is for,
// and on how often that was drawn; not on what other goroutines drew meanwhile.
// mu is held.
func (l *link) draw(what string, most time.Duration) time.Duration {
	if most <= 0 {
		return 0
	}
	l.drawn[what]++
	return time.Duration(rand.New(rand.NewPCG(l.seed^hash(what), l.drawn[what])).Int64N(int64(most)))
}

func hash(s string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // never fails
	return h.Sum64()
}

// delay is for how long a message is on its way. mu is held.
func (l *link) delay(what string, late effect) time.Duration {
	delay := l.plan.Slowness + l.draw(what, l.plan.Latency) + 1
	if l.suffers(late) {
		delay += l.draw("late "+what, l.by[late])
		l.trouble(time.Now().Add(delay))
	}
	return delay
}

// at is the server that the link leads to, where primary has the election's record.
func (l *link) at(primary *host) *host {
	if l.cutOff.Load() {
		if old := primary.alone.Load(); old != nil {
			return old
		}
	}
	return primary
}

// trap is sprung by the next process that passes it.
type trap struct {
	atomic.Pointer[func(*simulatedMachine)]
}

func (t *trap) pass(m *simulatedMachine) {
	if spring := t.Swap(nil); spring != nil {
		(*spring)(m)
	}
}

// reset breaks all connections, as a firewall does that has forgotten them.
func (l *link) reset() {
	l.mu.Lock()
	open := slices.Collect(maps.Keys(l.open))
	l.mu.Unlock()
	for _, c := range open {
		c.answer(answer{err: syscall.ECONNRESET})
	}
}

// call is one request, and answer what came of it.
type call struct {
	wire
	key     string
	what    string
	execute func(*host) answer
	heard   chan answer
}

type answer struct {
	entry register.Entry
	yes   bool
	err   error
}

// ask waits for an answer. Some clients heed a ctx, others have a timeout of their own.
func (w wire) ask(ctx context.Context, key, what string, execute func(*host) answer) answer {
	if w.world.others[key] != nil {
		what += " in " + key
	}
	c := &call{w, key, what, execute, make(chan answer, 1)}
	w.mu.Lock()
	w.open[c] = true
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.open, c)
	}()
	w.onRequest.pass(w.machine)
	w.machine.whenAwake(c.send)
	over, late := ctx.Done(), (<-chan time.Time)(nil)
	if !w.plan.HeedsContext {
		fired, stop := w.machine.NewTimer(w.plan.ReadTimeout)
		defer stop()
		over, late = nil, fired
	}
	select {
	case a := <-c.heard:
		return a
	case <-over:
		return answer{err: context.Cause(ctx)}
	case <-late:
		return answer{err: os.ErrDeadlineExceeded}
	}
}

func (c *call) send() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.host.note(c.machine.process, "sends %s", c.what)
	switch {
	case c.machine.isDead(), c.suffers(losesRequests), c.suffers(blackHole):
		return
	case c.suffers(refuses):
		c.hear(answer{err: syscall.ECONNREFUSED})
		return
	}
	delay := c.delay(c.what, delaysRequests)
	time.AfterFunc(delay, c.arrive)
	for n := 0; n < 2 && c.suffers(repeats); n++ {
		again := delay + c.draw("again "+c.what, c.by[repeats])
		c.trouble(time.Now().Add(again))
		time.AfterFunc(again, c.arrive)
	}
}

func (c *call) arrive() {
	server := c.at(c.hostOf(c.key))
	server.execute(func() {
		c.host.note("server", "executes %s of %s", c.what, c.machine.process)
		go c.answer(c.execute(server))
	}, func(err error) { go c.answer(answer{err: err}) })
}

// answer puts the answer on its way.
func (c *call) answer(a answer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.suffers(losesAnswers) || c.suffers(blackHole) {
		return
	}
	time.AfterFunc(c.delay("answer to "+c.what, delaysAnswers), func() {
		c.onAnswer.pass(c.machine)
		c.machine.whenAwake(func() { c.hear(a) })
	})
}

func (c *call) hear(a answer) {
	select {
	case c.heard <- a:
	default: // another was faster
	}
}
