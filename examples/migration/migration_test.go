//go:build unix

package migration_test

import (
	"database/sql"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/postgresstore"
)

var all = flag.Bool("all", false, "migrate every shape of program, instead of one for each lock")

// A window is the number of ticks, of a second each, in which the test counts passes.
const window = 4

// A work is the kind of work that a program does under its lock.
type work int

const (
	lasting   work = iota // runs until it is stopped
	eachTick              // a short pass each second
	atStartup             // a pass at startup, and then every six hours
	cronJob               // a run for each second of the clock
)

// A recipe is the guide's migration from one kind of lock.
type recipe struct {
	startServer func(*testing.T) (url string)
	releases    []string // forward, and then back
}

var recipes = map[string]recipe{
	"waiting": {startServer: startPostgres, releases: []string{"old", "both", "new", "both", "old"}},
	"tried":   {startServer: startPostgres, releases: []string{"old", "both", "new", "both", "old"}},
	"lasting": {startServer: startRedis, releases: []string{"old", "new", "old"}},
	"per-run": {startServer: startRedis, releases: []string{"old", "both", "new", "both", "old"}},
}

// A shape is an old program.
type shape struct {
	name      string
	lock      string // a key of recipes
	work      work
	isNightly bool
}

func (s shape) arguments(url string) []string {
	arguments := []string{"-url", url, "-lock", s.lock}
	switch s.work {
	case eachTick:
		return append(arguments, "-pass")
	case atStartup:
		return append(arguments, "-pass", "-interval", "6h")
	default:
		return arguments
	}
}

var shapes = []shape{
	{name: "waiting advisory lock/lasting", lock: "waiting", work: lasting},
	{name: "waiting advisory lock/each tick", lock: "waiting", work: eachTick, isNightly: true},
	{name: "waiting advisory lock/at startup", lock: "waiting", work: atStartup, isNightly: true},
	{name: "tried advisory lock/lasting", lock: "tried", work: lasting, isNightly: true},
	{name: "tried advisory lock/each tick", lock: "tried", work: eachTick},
	{name: "tried advisory lock/at startup", lock: "tried", work: atStartup, isNightly: true},
	{name: "lasting SET NX/lasting", lock: "lasting", work: lasting},
	{name: "SET NX around each run/cron job", lock: "per-run", work: cronJob},
}

func TestMain(m *testing.M) {
	servertest.Parallel(len(shapes)) // the tests mostly wait
	m.Run()
}

func TestEveryReleaseAndRollback(t *testing.T) {
	program := buildProgram(t)
	for _, s := range shapes {
		t.Run(s.name, func(t *testing.T) {
			if s.isNightly && !*all {
				t.Skip("pass -all to run it")
			}
			t.Parallel()
			// A stall that outlasts the lease can cause an overlap or an extra pass with any recipe.
			var faults []string
			servertest.RepeatIfStalled(3, func() bool {
				url := recipes[s.lock].startServer(t)
				r := rollout{shape: s, fleet: newFleet(t, program, s.arguments(url))}
				r.run()
				faults = r.faults
				return len(faults) == 0 || !r.hasLostALease()
			})
			for _, fault := range faults {
				t.Error(fault)
			}
		})
	}
}

// A rollout takes one program through its releases.
type rollout struct {
	shape
	*fleet
	faults []string
}

// run deploys each release beside the previous one, and then stops the previous one. It records the
// faults that the log shows, and stops the test if the work does not keep its rate.
func (r *rollout) run() {
	releases := recipes[r.lock].releases
	current := r.deploy(releases[0])
	r.awaitWork(current)
	for _, release := range releases[1:] {
		next := r.deploy(release)
		r.awaitCoexistence(current, next)
		r.stop(current)
		r.awaitWork(next)
		current = next
	}
	r.stop(current)
	r.checkOverlaps()
	r.checkRepeatedRuns()
}

func (r *rollout) fault(format string, args ...any) {
	r.faults = append(r.faults, fmt.Sprintf(format, args...))
}

// awaitCoexistence keeps two releases running until both compete for the work.
func (r *rollout) awaitCoexistence(current, next deployment) {
	r.t.Helper()
	triesOldLock := next.release == "old" || (current.release == "old" && next.release == "both")
	if triesOldLock {
		await.That(r.t, next.release+" to try the old lock", func() bool { return r.count("attempt", next) > 0 })
	}
	switch {
	case r.work == cronJob && (current.release == "old" || next.release == "old"):
		r.awaitRuns(current, next)
		r.awaitRate("begin", current, next)
	case r.work == eachTick || r.work == cronJob:
		r.awaitRate("begin", current, next)
	case r.work == lasting && r.lock == "tried" && triesOldLock:
		r.awaitRate("attempt", next) // or no instance would work for a while after the old ones stop
	default:
		time.Sleep(window * time.Second) // gives a faulty instance time to start its work
	}
}

// awaitRuns waits for another run by each deployment, because either could repeat the other's run.
func (r *rollout) awaitRuns(deployments ...deployment) {
	r.t.Helper()
	for _, d := range deployments {
		before := r.count("begin", d)
		await.That(r.t, "a run by "+d.release, func() bool { return r.count("begin", d) > before })
	}
}

// awaitWork waits until a release that runs alone does all of the work.
func (r *rollout) awaitWork(d deployment) {
	r.t.Helper()
	if r.work == eachTick || r.work == cronJob {
		r.awaitRate("begin", d)
		return
	}
	await.That(r.t, "work by "+d.release, func() bool { return r.count("begin", d) > 0 })
	time.Sleep(window * time.Second) // gives a faulty instance time to repeat its work
	most := 1
	if d.release == "old" && r.work == atStartup {
		most = replicas
	}
	if got := r.count("begin", d); got > most {
		r.fault("%v started the work %d times, want at most %d", d.names, got, most)
	}
}

// awaitRate waits for a window in which the deployments log one event for each tick. A stall spoils
// only the windows that it touches, whereas a faulty recipe spoils all of them.
func (r *rollout) awaitRate(kind string, deployments ...deployment) {
	r.t.Helper()
	loops := 1
	releases := make([]string, 0, len(deployments))
	for _, d := range deployments {
		releases = append(releases, d.release)
		if d.release == "old" && r.work != cronJob {
			loops = replicas + len(deployments) - 1 // the old lock only keeps the replicas' passes apart
		}
	}
	least := window - 1
	most := (window + 1) * loops
	if r.work == cronJob {
		most *= 2 // leaves repeated runs to checkRepeatedRuns, which names them
	}
	await.Success(r.t, fmt.Sprint("the rate of ", releases), func() error {
		before := r.count(kind, deployments...)
		time.Sleep(window * time.Second)
		if got := r.count(kind, deployments...) - before; got < least || got > most {
			return fmt.Errorf("got %q %d times in %d ticks, want %d to %d", kind, got, window, least, most)
		}
		return nil
	})
}

func (r *rollout) checkOverlaps() {
	var working []string
	for _, e := range r.events() {
		switch e.kind {
		case "begin":
			if len(working) > 0 {
				r.fault("%s started to work beside %v, want one worker", e.instance, working)
			}
			working = append(working, e.instance)
		case "end":
			working = slices.DeleteFunc(working, func(name string) bool { return name == e.instance })
		}
	}
}

func (r *rollout) checkRepeatedRuns() {
	runners := map[string]string{}
	for _, e := range r.events() {
		if e.due == "" {
			continue
		}
		if first, hasRun := runners[e.due]; hasRun {
			r.fault("%s repeated the run of %s that was due at %s, want one run", e.instance, first, e.due)
		}
		runners[e.due] = e.instance
	}
}

func startPostgres(t *testing.T) (url string) {
	t.Helper()
	url = postgrestest.Start(t).URL()
	db, err := sql.Open("pgx", url)
	must.Succeed(t, err)
	defer db.Close()
	must.Succeed(t, postgresstore.CreateTables(t.Context(), db))
	return url
}

// startRedis returns once the server is old enough to grant a lease. Until then, a faulty new
// release could not start its work beside the old one.
func startRedis(t *testing.T) (url string) {
	t.Helper()
	server := redistest.Start(t)
	time.Sleep(leaderelection.NewConfig("any").LockTTL)
	return server.URL()
}
