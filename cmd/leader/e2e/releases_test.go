//go:build unix

package e2e

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
	"example.com/leaderelection/internal/testkit/servertest"
)

// Instances of a release and of today's take part in one election, as while they are upgraded
// one by one, and while that is undone.

var besideReleased = flag.Bool("beside", false, "test beside the releases too, as make test-rest does")

// beside is the URL of a store, and two versions of leader.
type beside struct {
	url      string
	versions [2]string // the programs: of who leads at first, and of who comes
}

// besideStores start a server, by the store's package. Its tables are those that this leader asks for.
var besideStores = map[string]func(t *testing.T, leader string) (url string){
	"redisstore": func(t *testing.T, _ string) string { return patientURL(redistest.Start(t)) },
	"postgresstore": func(t *testing.T, leader string) string {
		server := postgrestest.Start(t)
		createTables(t, server.URL(), schemaOf(t, leader))
		return server.URL()
	},
	"mysqlstore": func(t *testing.T, leader string) string {
		return mysqlWithSchema(t, schemaOf(t, leader, "--mysql", "--grant", "worker@127.0.0.1"))
	},
	"etcdstore": func(t *testing.T, _ string) string { return "etcd://" + servertest.StartEtcd(t, 1).Members[0].Addr() },
}

func TestBesideReleases(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release releases.Release, old string) {
		for store, start := range besideStores {
			if _, err := os.Stat(filepath.Join(releases.Tree(t, release.Commit), store)); errors.Is(err, fs.ErrNotExist) {
				continue // it came later
			}
			for who, versions := range map[string][2]string{"old first": {old, os.Args[0]}, "new first": {os.Args[0], old}} {
				t.Run(store+", "+who, func(t *testing.T) {
					t.Parallel()
					beside{start(t, versions[0]), versions}.play(t)
				})
			}
		}
	})
}

// eachRelease runs a test for each, side by side, with that release's leader.
func eachRelease(t *testing.T, test func(t *testing.T, release releases.Release, leader string)) {
	if !*besideReleased {
		t.Skip("it takes long: make test-rest has it tested")
	}
	for _, release := range releases.All {
		t.Run(release.Version, func(t *testing.T) {
			t.Parallel()
			test(t, release, releases.Build(t, release.Commit, "cmd/leader", "build", "."))
		})
	}
}

// besideTTL is longer than any test waits. So a version fails if it takes the other's record for lost data and begins a
// quarantine, or if it waits for the end of a lease that the other has released.
const besideTTL = "10m"

// play has each scene happen in an election of its own.
func (b beside) play(t *testing.T) {
	t.Run("all", func(t *testing.T) {
		for key, happens := range map[string]func(b beside, t *testing.T, key string){
			"kill":      beside.kill,
			"pause":     beside.pause,
			"step-down": beside.stepDown,
			"asked":     beside.asked,
			"job":       beside.job,
		} {
			t.Run(key, func(t *testing.T) {
				t.Parallel()
				b.begin(t, key)
				happens(b, t, key)
			})
		}
	})
	b.compare(t, "list")
	for _, key := range []string{"kill", "pause", "step-down", "job"} {
		b.compare(t, "history", "--key", key)
	}
}

// begin has a first term with a short TTL: a new election may begin with a quarantine of that length.
func (b beside) begin(t *testing.T, key string) {
	first := b.start(t, 0, append([]string{"run", "--key", key, "--ttl", "2s"}, reader...)...)
	first.awaitLog("leading")
	first.signal(syscall.SIGTERM)
	first.status()
}

// kill has the other's command begin once that of the leader is dead.
func (b beside) kill(t *testing.T, key string) {
	leader, dir := b.two(t, key)
	awaitWitnesses(t, dir, "first", 1)
	leader.signal(syscall.SIGKILL)
	expectSuccession(t, dir, 1)
}

// pause is asked for by each version, and obeyed by the other.
func (b beside) pause(t *testing.T, key string) {
	b.two(t, key)
	for n := range b.versions {
		b.ask(t, 1-n, "pause", "--key", key, "--by", "alice")
		if s := b.status(t, n, key); s.State != "paused" || s.Pause == nil || s.Pause.By != "alice" {
			t.Errorf("in a pause: %+v", s)
		}
		b.ask(t, n, "resume", "--key", key)
		await(t, "a leader", func() bool { return b.status(t, n, key).Leader != nil })
	}
	b.ask(t, 0, "pause", "--key", key, "--for", "1h") // for compare
}

// stepDown is asked of each version by the other.
func (b beside) stepDown(t *testing.T, key string) {
	_, dir := b.two(t, key)
	awaitWitnesses(t, dir, "first", 1)
	for n, heir := range []string{"second", "first"} {
		var got report.Handover
		attempts(func() bool { // who has the first right may be too slow for it
			got = decode[report.Handover](t, b.ask(t, 1-n, "step-down", "--key", key, "--to", heir), json.Unmarshal)
			return got.To.ID == heir
		})
		if got.To.ID != heir {
			t.Errorf("in favour of %s: %+v", heir, got)
		}
		awaitWitnesses(t, dir, heir, 1+n)
	}
	expectSuccession(t, dir, 2)
}

// asked is a leader whose command doesn't end. Both versions tell what it was asked for.
func (b beside) asked(t *testing.T, key string) {
	leader := b.start(t, 0, append(running(key, "first"), "--grace", "1h", "--", "sh", "-c", `trap "" TERM; echo ready; while :; do sleep 0.1; done`)...)
	defer leader.endAtOnce()
	leader.awaitOutput("ready")
	b.start(t, 1, append(running(key, "second"), reader...)...).awaitFollowing()
	b.ask(t, 1, "step-down", "--key", key, "--to", "second", "--by", "alice", "--timeout", "3s")
	if s := b.status(t, 0, key); s.Asked == nil || s.Asked.By != "alice" || s.Asked.To != "second" {
		t.Errorf("asked to step down: %+v", s)
	}
	b.compare(t, "status", "--key", key)
}

// job is done by the one, and found done by the other.
func (b beside) job(t *testing.T, key string) {
	for n, want := range []string{"ran\n", "done by "} {
		i := b.start(t, n, "once", "--key", key, "--ttl", besideTTL, "--per", "1h", "--", "echo", "ran")
		if status := i.status(); status != 0 || !strings.HasPrefix(i.stdout.String(), want) {
			t.Errorf("exit status %d of who says %q, want %q", status, i.stdout.String(), want)
		}
	}
}

// running returns the start of a command line. The instance renews and bids often despite its TTL.
// The heartbeat is also the timeout of a release, so it must outlast a stall of the machine.
func running(key, id string) []string {
	return []string{"run", "--key", key, "--id", id, "--ttl", besideTTL, "--heartbeat", "5s", "--retry", "1s"}
}

// two returns when the first leads and the second follows.
func (b beside) two(t *testing.T, key string) (leader *process, dir string) {
	t.Helper()
	dir = t.TempDir()
	args := func(id string) []string { return append(running(key, id), witnessCommand(dir)...) }
	leader = b.start(t, 0, args("first")...)
	leader.awaitLog("leading")
	b.start(t, 1, args("second")...).awaitFollowing()
	return leader, dir
}

// status is what a version tells of an election.
func (b beside) status(t *testing.T, version int, key string) report.Status {
	t.Helper()
	return decode[report.Status](t, b.ask(t, version, "status", "--key", key), json.Unmarshal)
}

func (b beside) start(t *testing.T, version int, args ...string) *process {
	t.Helper()
	env := []string{"LEADER_STORE=" + b.url}
	if b.versions[version] != os.Args[0] {
		// On etcd, v0.3.0 and earlier can start a needless quarantine if a reply and a notification
		// are handled in parallel.
		env = append(env, "GOMAXPROCS=1")
	}
	return startProgram(t, b.versions[version], env, args...)
}

// ask returns what a version answers, in JSON.
func (b beside) ask(t *testing.T, version int, args ...string) string {
	t.Helper()
	var i *process
	attempts(func() bool { // a busy machine may take longer than a question has
		i = b.start(t, version, append(args, "--output", "json")...)
		return i.status() != exit.Failed
	})
	if i.status() == exit.Failed {
		t.Errorf("%v failed: %s", args, i.stderr.String())
	}
	return i.stdout.String()
}

// compare wants today's version to answer all that the old one does.
func (b beside) compare(t *testing.T, args ...string) {
	t.Helper()
	var lacks []string
	for late := time.Now().Add(testTimeout); time.Now().Before(late); { // something may have changed in between, or come to its end
		answers := map[bool]any{}
		for n, program := range b.versions {
			answers[program == os.Args[0]] = decode[any](t, b.ask(t, n, args...), json.Unmarshal)
		}
		if lacks = lacking("", answers[false], answers[true]); len(lacks) == 0 {
			return
		}
	}
	for _, lack := range lacks {
		t.Errorf("leader %v: %s", args, lack)
	}
}

// changing are the fields that no two answers have in common.
var changing = []string{"at", "remainingSeconds", "lastHeartbeat", "presentUntil"}

// lacking tells which fields of an old answer are missing in a new one, or have another value.
func lacking(path string, old, now any) (lacks []string) {
	switch old := old.(type) {
	case map[string]any:
		fields, _ := now.(map[string]any)
		for name, value := range old {
			if _, ok := fields[name]; !ok {
				lacks = append(lacks, path+"."+name+" is missing")
			} else if !slices.Contains(changing, name) {
				lacks = append(lacks, lacking(path+"."+name, value, fields[name])...)
			}
		}
	case []any:
		elements, _ := now.([]any)
		if len(elements) != len(old) {
			return []string{fmt.Sprintf("%s has %d elements, not %d", path, len(elements), len(old))}
		}
		for i := range old {
			lacks = append(lacks, lacking(fmt.Sprintf("%s[%d]", path, i), old[i], elements[i])...)
		}
	default:
		if !reflect.DeepEqual(old, now) {
			return []string{fmt.Sprintf("%s is %v, not %v", path, now, old)}
		}
	}
	return lacks
}

// patientURL gives questions the time that a busy machine takes, as ask does.
func patientURL(server *redistest.Server) string { return server.URL() + "?read_timeout=20s" }

func schemaOf(t *testing.T, leader string, args ...string) string {
	t.Helper()
	schema := startProgram(t, leader, nil, append([]string{"schema"}, args...)...)
	schema.expectStatus(0)
	return schema.stdout.String()
}
