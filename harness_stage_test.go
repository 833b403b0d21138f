package leaderelection_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

var update = flag.Bool("update", false, "rewrite the golden files in testdata/stories")

// TestStories compares each scenario's timeline of store calls, logs and events with its golden
// file in testdata/stories. After an intended change, run "go test -run Stories . -update" and
// review the diff.
func TestStories(t *testing.T) {
	for name, play := range stories {
		t.Run(name, func(t *testing.T) {
			file, got := "testdata/stories/"+name+".txt", timeline(t, play)
			if *update {
				must.Succeed(t, os.WriteFile(file, []byte(got), 0o644))
			}
			golden, err := os.ReadFile(file)
			must.Succeed(t, err)
			want := string(golden)
			// Retry, because goroutines that wake at the same instant can run in either order.
			for tries := 0; got != want && tries < 25; tries++ {
				got = timeline(t, play)
			}
			if got != want {
				t.Errorf("the timeline differs from %s; got:\n%s", file, got)
			}
		})
	}
}

// timeline runs a scenario in fake time and returns its formatted timeline.
func timeline(t *testing.T, play func(*stage)) (got string) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{T: t, Register: memstore.NewRegister(), began: time.Now()}
		play(s)
		pass(time.Second)
		got = s.story()
	})
	return got
}

// stage is the environment of one scenario. It is also the scenario's register, and maintains the
// member list and the history.
type stage struct {
	*testing.T
	*memstore.Register
	neighbours
	diary
	began time.Time
	cast  []*candidate

	mu      sync.Mutex
	alter   func(*register.Entry) // modifies the result of Load; may be nil
	present []contract.Presence
	history []register.Event
}

func (s *stage) answers(alter func(*register.Entry)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.alter = alter
}

func (s *stage) Load(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	e, err := s.Register.Load(ctx, key, by)
	s.mu.Lock()
	defer s.mu.Unlock()
	if by.ID != "" {
		s.present = slices.DeleteFunc(s.present, func(p contract.Presence) bool { return p.ID == by.ID })
		s.present = append(s.present, contract.Presence{ID: by.ID, Until: e.Now.Add(by.For)})
	}
	if s.alter != nil {
		s.alter(&e)
	}
	return e, err
}

func (s *stage) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	e, swapped, err := s.Register.Swap(ctx, key, change)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, event := range change.Events {
		if event.At = e.Now; swapped {
			s.history = slices.Insert(s.history, 0, event)
		}
	}
	return e, swapped, err
}

func (s *stage) Books(context.Context, string, int) ([]contract.Presence, []register.Event, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.present), slices.Clone(s.history), nil
}

// actor is a candidate on a machine whose randomness is deterministic.
type actor struct {
	*candidate
	stage   *stage
	latency fault
	stops   *atomic.Pointer[context.CancelFunc] // called once the next response has been received
}

type steady struct {
	neighbour
	clocks *leaderelection.Clocks
	stops  *atomic.Pointer[context.CancelFunc]
}

func (steady) Random(n time.Duration) time.Duration { return n / 2 }
func (m steady) Clocks() (mono, wall int64)         { return m.clocks.Read() }

func (m steady) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, end := context.WithTimeout(ctx, d)
	return ctx, func() {
		if stop := m.stops.Swap(nil); stop != nil {
			(*stop)()
		}
		end()
	}
}

// join creates a candidate. Each candidate has a different network latency, so that no two act at
// the same instant.
func (s *stage) join(id string, opts ...leaderelection.Option) actor {
	a := actor{newCandidate(s.T, register.New(s), id, opts...), s, slow(time.Duration(10+3*len(s.cast))*time.Millisecond, 10*time.Millisecond), new(atomic.Pointer[context.CancelFunc])}
	a.RunOn(steady{neighbour{neighbours: &s.neighbours, name: id}, a.clocks, a.stops})
	a.link.breaks(a.latency, acquire, renew, release)
	s.cast = append(s.cast, a.candidate)
	return a
}

// does runs take as the actor's candidacy and advances time by one second.
func (a actor) does(take func(context.Context) error) actor {
	a.run(a.stage.T, func(ctx context.Context) error {
		err := take(ctx)
		a.stage.say(time.Now(), a.GetInstanceID(), "returns", err)
		return err
	})
	pass(time.Second)
	return a
}

func (a actor) starts() actor { return a.does(a.Start) }

func (a actor) leads(work func(context.Context) error) actor {
	return a.does(func(ctx context.Context) error { return a.Lead(ctx, work) })
}

func (a actor) runs(job func(context.Context) error) actor {
	return a.does(func(ctx context.Context) error {
		run, err := a.Once(ctx, time.Hour, job)
		a.stage.say(time.Now(), a.GetInstanceID(), "knows of a run by", run.InstanceID, run.Result)
		return err
	})
}

// suffers applies a fault to the given operations for a limited time.
func (a actor) suffers(f fault, lasts time.Duration, calls ...operation) {
	a.link.breaks(f, calls...)
	pass(lasts)
	a.link.breaks(a.latency, calls...)
}

// orders runs an admin request with a timeout of 20 seconds and records its result.
func (s *stage) orders(what string, do func(context.Context, leaderelection.Operator) (any, error)) {
	ctx, cancel := context.WithTimeout(s.Context(), 20*time.Second)
	defer cancel()
	result, err := do(ctx, operator(register.New(s)))
	s.say(time.Now(), "alice", what, result, err)
	time.Sleep(time.Second)
}

func (s *stage) stepsDown(to string) {
	s.orders("steps down:", func(ctx context.Context, o leaderelection.Operator) (any, error) {
		done, err := o.StepDown(ctx, to)
		return []any{done.From.InstanceID, done.To.InstanceID, done.Leaderless}, err
	})
}

func (s *stage) pauses(lasts time.Duration) {
	s.orders("pauses:", func(ctx context.Context, o leaderelection.Operator) (any, error) {
		_, err := o.Pause(ctx, lasts, false)
		return nil, err
	})
}

func (s *stage) forgets() {
	s.orders("forgets:", func(ctx context.Context, o leaderelection.Operator) (any, error) { return o.Forget(ctx, false) })
}

func (s *stage) inspects() {
	found, err := register.New(s).Inspect(s.Context(), leaderelection.DefaultRedisKeyName, 1)
	s.say(time.Now(), "alice", "sees", len(found.Present), "candidates; the last term:", found.Terms[0].InstanceID, found.Terms[0].Reason, found.Terms[0].By, err)
}

func (s *stage) say(at time.Time, who string, words ...any) {
	words = slices.DeleteFunc(words, func(word any) bool { return word == nil || word == "" })
	s.note(fmt.Sprintf("%7.3f %s %s", at.Sub(s.began).Seconds(), who, fmt.Sprintln(words...)))
}

// chance matches the output that differs between runs.
var chance = regexp.MustCompile(`this process did not run for [^:]+: |(?s:\n\ngoroutine .*)`)

// story formats the timeline. Entries with the same timestamp are sorted by text, because the order
// of goroutines is not deterministic.
func (s *stage) story() string {
	for _, c := range s.cast {
		id, announced := c.GetInstanceID(), c.link.sent(announce)
		for _, r := range slices.Concat(c.link.sent(renew), c.link.sent(release), c.link.sent(retract), announced[:min(1, len(announced))]) {
			s.say(r.sent, id, "asks:", r.operation)
		}
		for _, r := range c.link.sent(acquire) {
			s.say(r.sent, id, "asks: acquire, again within", r.bid.Retry, "seen", r.bid.SeenTTL, map[bool]string{true: "preempts"}[r.bid.Preempts])
		}
		for _, e := range c.events.read() {
			s.say(e.Time, id, "tells:", e.Kind, e.Leader, e.Elapsed, e.Err, map[bool]string{true: "of a job"}[e.Per > 0], resultOf(e.Run))
		}
		for _, r := range slices.DeleteFunc(c.logs.read(), isOfDefaultName) {
			words := []any{r.Level, r.Message}
			r.Attrs(func(a slog.Attr) bool { words = append(words, a); return true })
			s.say(r.Time, id, words...)
		}
	}
	lines := s.read()
	for i, line := range lines {
		lines[i] = strings.TrimSpace(chance.ReplaceAllString(line, ""))
		lines[i] = strings.Repeat(" ", 3-strings.Index(lines[i], ".")) + lines[i] + "\n"
	}
	slices.Sort(lines)
	return strings.NewReplacer(" election="+leaderelection.DefaultRedisKeyName, "", " 0s", "", "946684", "").Replace(strings.Join(lines, ""))
}

func resultOf(run *leaderelection.Run) string {
	if run == nil {
		return ""
	}
	return run.Result
}
