package leaderelection_test

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/sharding"
)

// This file checks the table "The end of a term" in the manual against real elections.

type workFunc = func(context.Context) error

// A program is one way of running work under an election. It does not exit when its call returns.
type program struct {
	run     func(ctx context.Context, a *candidate, work workFunc) error
	options []leaderelection.Option
	isJob   bool
	isShard bool
}

var hourly = []leaderelection.Option{leaderelection.WithSchedule(crontab.Every(time.Hour))}

// programs has an entry for each name in the table's first column, except for the commands.
var programs = map[string]program{
	"Lead": {run: func(ctx context.Context, a *candidate, work workFunc) error { return a.Lead(ctx, work) }},
	"sharding.Lead": {isShard: true, run: func(ctx context.Context, a *candidate, work workFunc) error {
		shard := func(ctx context.Context, _ int) error { return work(ctx) }
		return sharding.Lead(ctx, a.link, *leaderelection.NewConfig("ingest"), 1, shard, leaderelection.WithLogger(a.logs.logger()))
	}},
	"OnLoseLeadership": {run: func(ctx context.Context, a *candidate, work workFunc) error {
		var worker sync.WaitGroup
		working, cancel := context.WithCancel(context.Background())
		defer cancel()
		a.OnBecomeLeader(func() { worker.Go(func() { _ = work(working) }) })
		a.OnLoseLeadership(func() { cancel(); worker.Wait() })
		return a.Start(ctx)
	}},
	"OnBecomeLeader": {run: func(ctx context.Context, a *candidate, work workFunc) error {
		working, cancel := context.WithCancel(context.Background())
		defer cancel()
		a.OnBecomeLeader(func() { _ = work(working) })
		a.OnLoseLeadership(cancel)
		return a.Start(ctx)
	}},
	"IfLeading": {run: func(ctx context.Context, a *candidate, work workFunc) error {
		go func() { _ = a.Start(ctx) }()
		time.Sleep(time.Second)
		_, err := a.IfLeading(ctx, work)
		return err
	}},
	"Acquire": {run: func(ctx context.Context, a *candidate, work workFunc) error {
		term, err := leaderelection.Acquire(ctx, a)
		if err != nil {
			return err
		}
		return errors.Join(work(term.Context()), term.Release())
	}},
	"TryLead": {run: func(ctx context.Context, a *candidate, work workFunc) error { return a.TryLead(ctx, work) }},
	"Once": {isJob: true, run: func(ctx context.Context, a *candidate, work workFunc) error {
		_, err := a.Once(ctx, time.Hour, work)
		return err
	}},
	"RunSchedule": {isJob: true, options: hourly, run: func(ctx context.Context, a *candidate, work workFunc) error {
		return a.RunSchedule(ctx, work)
	}},
	"RunNow": {isJob: true, options: hourly, run: func(ctx context.Context, a *candidate, work workFunc) error {
		_, err := a.RunNow(ctx, work)
		return err
	}},
	"Progress": {run: func(ctx context.Context, a *candidate, work workFunc) error {
		return a.Lead(ctx, func(ctx context.Context) error {
			leaderelection.Progress(ctx, time.Hour)
			return work(ctx)
		})
	}},
	"WithReturnOnDrainTimeout": {
		options: []leaderelection.Option{leaderelection.WithReturnOnDrainTimeout()},
		run:     func(ctx context.Context, a *candidate, work workFunc) error { return a.Lead(ctx, work) },
	},
}

// slowProgram is a running program whose first work ignores its context.
type slowProgram struct {
	program
	*candidate
	key    string
	work   context.Context // of the first work
	finish func()          // lets the first work return
	starts atomic.Int32
}

// startSlowProgram starts p, and returns when its work is running.
func startSlowProgram(t *testing.T, p program) *slowProgram {
	s := &slowProgram{program: p, candidate: newCandidate(t, memstore.New(), "a", p.options...), key: leaderelection.DefaultRedisKeyName}
	if p.isShard {
		s.key = sharding.Key("ingest", 0)
	}
	finished, finish := context.WithCancel(t.Context())
	s.finish = finish
	started := make(chan context.Context)
	s.candidate.run(t, func(ctx context.Context) error {
		return p.run(ctx, s.candidate, func(ctx context.Context) error {
			if s.starts.Add(1) == 1 {
				started <- ctx
				<-finished.Done()
			}
			return nil
		})
	})
	s.work = <-started
	advance(0)
	return s
}

// heldTerm returns the term of the lease that the store holds, or 0.
func (s *slowProgram) heldTerm(t *testing.T) int64 {
	state, err := s.link.store.Read(t.Context(), contract.Candidate{Key: s.key})
	must.Succeed(t, err)
	if state.Leader == nil {
		return 0
	}
	return state.Leader.Term
}

func (s *slowProgram) request(t *testing.T, request contract.AdminRequest) {
	_, err := s.link.store.Administer(t.Context(), s.key, request)
	must.Succeed(t, err)
}

// An ending ends the term of a slowProgram, and describes the result in the words of the table.
type ending func(*testing.T, *slowProgram) string

// voluntarily returns an ending that calls end, and describes what happens to the lease.
func voluntarily(end func(*testing.T, *slowProgram)) ending {
	return func(t *testing.T, s *slowProgram) string {
		term := s.heldTerm(t)
		end(t, s)
		advance(drain)
		if s.heldTerm(t) != term {
			return "The lease ends before the drain timeout"
		}
		advance(10 * time.Minute)
		if s.heldTerm(t) != term {
			return "The lease expires"
		}
		s.finish()
		advance(0)
		if s.heldTerm(t) == term {
			return "The lease is not released"
		}
		return "The lease is kept"
	}
}

func loseLease(_ *testing.T, s *slowProgram) string {
	s.cutOffFor(ttl)
	advance(ttl)
	if s.work.Err() == nil {
		return "The work is not canceled"
	}
	advance(2 * drain)
	s.finish()
	advance(2 * ttl)
	switch {
	case s.returned() && s.err != nil:
		return "The call fails"
	case s.isJob && s.starts.Load() == 2:
		return "The job is repeated"
	case !s.returned() && s.starts.Load() > 1:
		return "The instance campaigns again"
	default:
		return "The instance leaves the election"
	}
}

// endings holds the ways to end a term, by the table's column.
var endings = map[string]map[string]ending{
	"step-down or pause": {
		"step-down": voluntarily(func(t *testing.T, s *slowProgram) {
			s.request(t, contract.AdminRequest{Kind: contract.RequestStepDown})
		}),
		"pause": voluntarily(func(t *testing.T, s *slowProgram) {
			s.request(t, contract.AdminRequest{Kind: contract.RequestPause, For: ttl})
		}),
	},
	"stop": {
		"canceled context": voluntarily(func(_ *testing.T, s *slowProgram) { s.cancel() }),
		"Stop": voluntarily(func(_ *testing.T, s *slowProgram) {
			if s.isShard { // a group of shards has no method Stop
				s.cancel()
			}
			go func() { _ = s.Stop() }()
		}),
	},
	"lost lease": {"outage": loseLease},
}

// readEndOfTermTable returns the cells of the table, with the heading first.
func readEndOfTermTable(t *testing.T) (rows [][]string) {
	page, err := os.ReadFile("docs/reference/limits.md")
	must.Succeed(t, err)
	_, section, _ := strings.Cut(string(page), "## The end of a term\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "| ") {
			rows = append(rows, strings.Split(strings.Trim(line, "| \r\n"), " | "))
		}
	}
	if len(rows) == 0 {
		t.Fatal("limits.md has no table under the heading \"The end of a term\"")
	}
	return rows
}

var codeSpan = regexp.MustCompile("`([^`]+)`")

func TestF31TheManualsTableIsTrue(t *testing.T) {
	rows := readEndOfTermTable(t)
	heading := rows[0]
	listed := map[string]bool{}
	for _, row := range rows[1:] {
		if strings.HasPrefix(row[0], "`leader ") {
			continue
		}
		for _, span := range codeSpan.FindAllStringSubmatch(row[0], -1) {
			name := span[1]
			listed[name] = true
			for column := 1; column < len(heading); column++ {
				checkCell(t, name, heading[column], row[column])
			}
		}
	}
	for name := range programs {
		if !listed[name] {
			t.Errorf("the table has no row for %s", name)
		}
	}
}

func checkCell(t *testing.T, name, column, want string) {
	p, isKnown := programs[name]
	if !isKnown || endings[column] == nil {
		t.Errorf("the cell for %s and %q has no test", name, column)
		return
	}
	for how, end := range endings[column] {
		inFakeTime(t, name+"/"+how, func(t *testing.T) {
			s := startSlowProgram(t, p)
			if got := end(t, s); got != want {
				t.Errorf("the manual says %q, want %q", want, got)
			}
			s.finish()
			s.cancel()
			advance(time.Minute) // some calls outlive the program's
		})
	}
}
