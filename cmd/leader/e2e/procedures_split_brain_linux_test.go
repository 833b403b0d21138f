package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/sharding"
)

// An unsafeFailover promotes a replica while the old primary keeps serving some instances.
type unsafeFailover struct {
	oldURL  string // of those instances
	newURL  string
	promote func()
	heal    func() // makes oldURL lead to the new primary
}

var unsafeFailovers = map[string]func(*testing.T) unsafeFailover{
	"PostgreSQL": func(t *testing.T) unsafeFailover {
		old := startPostgres(t)
		next := old.Backup(false)
		next.Follow(old.Addr())
		name := servertest.NewProxy(t, old.Addr())
		return unsafeFailover{
			oldURL: postgresURL(name.Addr()),
			newURL: postgresURL(next.Addr()),
			promote: func() {
				awaitPostgresReplica(t, old, next)
				next.Promote()
			},
			heal: func() {
				name.Redirect(next.Addr())
				old.ShutDown()
			},
		}
	},
	"MariaDB": func(t *testing.T) unsafeFailover {
		nightly(t)
		old := startMySQL(t, "--log-bin=log", "--server-id=1")
		next := mysqltest.Start(t, "--server-id=2", "--read-only")
		mysql(t, next, fmt.Sprintf("CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT=%d, MASTER_USER='root'; START SLAVE", old.Port))
		name := servertest.NewProxy(t, old.Addr())
		return unsafeFailover{
			oldURL: mysqlURL(name.Addr()),
			newURL: mysqlURL(next.Addr()),
			promote: func() {
				awaitMySQLReplica(t, old, next)
				mysql(t, next, "STOP SLAVE; RESET SLAVE ALL; SET GLOBAL read_only = 0")
			},
			heal: func() {
				name.Redirect(next.Addr())
				old.Kill()
			},
		}
	},
	"Sentinel": func(t *testing.T) unsafeFailover {
		nightly(t)
		sentinels := redistest.StartSentinels(t, 2)
		old := sentinels.Servers[0]
		name := servertest.NewProxy(t, old.Addr())
		options := sentinels.Options()
		return unsafeFailover{
			oldURL: "redis://" + name.Addr(),
			newURL: "redis+sentinel://" + strings.Join(options.SentinelAddrs, ",") + "/" + options.MasterName,
			promote: func() {
				sentinels.Isolate()
				sentinels.AwaitPrimary(old)
			},
			heal: func() {
				name.Redirect(sentinels.Primary().Addr())
				sentinels.Heal() // the sentinels demote the old primary, and disconnect its clients
			},
		}
	},
}

// The runbook's commands must show the overlaps that the workers have recorded themselves.
func TestProcedureInvestigateSplitBrain(t *testing.T) {
	skipUnlessProcedures(t)
	t.Parallel()
	for name, setUp := range unsafeFailovers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f *fleet
			retryIfStalled(func() bool {
				f = &fleet{T: t, dir: t.TempDir()}
				f.investigateSplitBrain(setUp(t))
				return len(f.problems) == 0
			})
			for _, problem := range f.problems {
				t.Error(problem)
			}
		})
	}
}

const splitShards = 30

func (f *fleet) investigateSplitBrain(failover unsafeFailover) {
	keys := make([]string, 0, 4+splitShards)
	keys = append(keys, "run", "lead", "draining", "tasks")
	for shard := range splitShards {
		keys = append(keys, sharding.Key("shards", shard))
	}
	awaitAll := func(what string, condition func(terms []workedTerm) bool) {
		f.awaitFailover(what, func() bool {
			return !slices.ContainsFunc(keys, func(key string) bool { return !condition(f.workedTerms(key)) })
		})
	}

	a := f.startSide("a", failover.oldURL)
	a.lead("tasks")
	draining := a.lead("draining")
	awaitAll("a to work", func(terms []workedTerm) bool { return len(terms) > 0 })
	a.running.Go(func() { _ = draining.Stop() })

	failover.promote()
	b := f.startSide("b", failover.newURL)
	b.lead("draining")
	b.runTask("tasks")
	b.runTask("tasks")
	awaitAll("b to work", func(terms []workedTerm) bool {
		return slices.ContainsFunc(terms, func(w workedTerm) bool { return w.id == "b" })
	})
	time.Sleep(4 * time.Second)

	failover.heal()
	a.command.awaitLog("term ended")
	awaitAll("a to stop", func(terms []workedTerm) bool { return terms[0].last.After(terms[0].first) })
	a.stop()
	b.stop()

	const alarm = "another leader was elected"
	f.expectIn(a.command.stderr.String(), alarm)
	if got := strings.Count(a.log.String(), alarm); got != 4 {
		f.problemf("got %d alarms, want one for each of three elections and one for the group:\n%s", got, &a.log)
	}
	if logs := b.log.String() + b.command.stderr.String(); strings.Contains(logs, alarm) {
		f.problemf("the second leader has logged an alarm, want none:\n%s", logs)
	}
	for _, key := range keys {
		f.compareOverlaps(failover.newURL, key)
	}
	f.expectIn(callOn(failover.newURL, "history", "--key", "run", "-n", "1").stdout, "overlap of")
	for key, want := range map[string]string{"run": "had two leaders", "shards": "30 shards were affected"} {
		doctor := callOn(failover.newURL, "doctor", "--key", key)
		if doctor.status != 0 || !strings.Contains(strings.Join(strings.Fields(doctor.stdout), " "), want) {
			f.problemf("got %+v, want the status 0 and %q", doctor, want)
		}
	}
}

// compareOverlaps compares the history with the workers' records. A term starts before its work and
// ends after it, so the history may show a little more.
func (f *fleet) compareOverlaps(storeURL, key string) {
	var history report.History
	printed := callOn(storeURL, "history", "--key", key, "--output", "json")
	err := json.Unmarshal([]byte(printed.stdout), &history)
	if err != nil {
		f.problemf("got %+v, want the history of %s", printed, key)
	}
	reported := map[int64]time.Duration{}
	for _, term := range history.Terms {
		reported[term.Term] = report.FromSeconds(term.Overlap)
	}
	terms := f.workedTerms(key)
	for _, later := range terms[1:] {
		got := reported[later.term]
		want := max(0, min(terms[0].last.Sub(later.first), later.last.Sub(later.first)))
		f.Logf("%s: %s overlapped for %v, and the history shows %v", key, later.id, want, got)
		if got < want-10*time.Millisecond || got > want+3*time.Second {
			f.problemf("%s: the history shows an overlap of %v for %+v, want %v", key, got, later, want)
		}
	}
}

// A workedTerm is the time from the first to the last line that a worker has written in a term.
type workedTerm struct {
	id          string
	term        int64
	first, last time.Time
}

func (f *fleet) workFile(key string) string { return filepath.Join(f.dir, url.PathEscape(key)) }

// workedTerms returns the terms of an election, oldest first.
func (f *fleet) workedTerms(key string) (terms []workedTerm) {
	text, _ := os.ReadFile(f.workFile(key)) // missing before the first term
	for line := range strings.Lines(string(text)) {
		var w workedTerm
		var nanoseconds int64
		_, err := fmt.Sscan(line, &w.id, &w.term, &nanoseconds)
		if err != nil {
			continue
		}
		w.first = time.Unix(0, nanoseconds)
		i := slices.IndexFunc(terms, func(known workedTerm) bool { return known.term == w.term })
		if i < 0 {
			i = len(terms)
			terms = append(terms, w)
		}
		terms[i].last = w.first
	}
	return terms
}

// A side is a Go program and an instance of leader run that use the same primary.
type side struct {
	f       *fleet
	id      string
	store   contract.Store
	log     output
	command *process
	ctx     context.Context
	running sync.WaitGroup
	stop    func()
}

// startSide joins the elections "run", "lead" and "shards". It ignores Redis's replicas, because the
// old primary's side would otherwise stop leading.
func (f *fleet) startSide(id, storeURL string) *side {
	const tick = `for _ in $(seq 3000); do date "+$LEADER_ID $LEADER_TERM %s%N" >>"$0"; sleep 0.2; done`
	store, err := stores.Location{URL: storeURL, TTL: defaultTTL, IgnoreReplicas: true}.Open()
	must.Succeed(f, err)
	ctx, cancel := context.WithCancel(f.Context())
	s := &side{f: f, id: id, store: store, ctx: ctx}
	s.command = startRun(f.T, storeURL, "--key", "run", "--id", id, "--ignore-replicas", "--", "sh", "-c", tick, f.workFile("run"))
	s.stop = sync.OnceFunc(func() {
		cancel()
		s.running.Wait()
		store.Close()
		s.command.signal(syscall.SIGTERM)
		s.command.status()
	})
	f.Cleanup(s.stop)
	s.lead("lead")
	s.running.Go(func() {
		work := func(ctx context.Context, shard int) error { return s.work(ctx, sharding.Key("shards", shard)) }
		_ = sharding.Lead(ctx, store, *s.config("shards"), splitShards, work, s.options()...) // it logs its error
	})
	return s
}

func (s *side) config(key string) *leaderelection.Config {
	config := leaderelection.NewConfig(key)
	config.InstanceID = s.id
	return config
}

func (s *side) options() []leaderelection.Option {
	return []leaderelection.Option{
		leaderelection.WithLogger(slog.New(slog.NewTextHandler(&s.log, nil))),
		leaderelection.WithDrainTimeout(time.Hour),
	}
}

func (s *side) newElection(key string) *leaderelection.Election {
	election, err := leaderelection.New(s.store, s.config(key), s.options()...)
	must.Succeed(s.f, err)
	return election
}

// lead joins an election with work that continues for as long as it holds the lease.
func (s *side) lead(key string) *leaderelection.Election {
	election := s.newElection(key)
	work := func(ctx context.Context) error { return s.work(leaderelection.LeaseContext(ctx), key) }
	s.running.Go(func() { _ = election.Lead(s.ctx, work) }) // it logs its error
	return election
}

// runTask works for one second, as soon as the lease is free.
func (s *side) runTask(key string) {
	election := s.newElection(key)
	task := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return s.work(ctx, key)
	}
	s.f.awaitFailover("the task", func() bool { return election.TryLead(s.ctx, task) == nil })
}

// work writes a line when it starts, and another when it is canceled.
func (s *side) work(ctx context.Context, key string) error {
	file, err := os.OpenFile(s.f.workFile(key), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	term, _ := leaderelection.TermFromContext(ctx)
	_, _ = fmt.Fprintln(file, s.id, term, time.Now().UnixNano())
	select {
	case <-ctx.Done():
	case <-s.ctx.Done():
	}
	_, _ = fmt.Fprintln(file, s.id, term, time.Now().UnixNano())
	return file.Close()
}
