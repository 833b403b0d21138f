package sqlclusters

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/releases"
)

var commit = flag.String("commit", releases.Today, "test this commit's library and command instead of the working tree's")

const defaultTTL = 10 * time.Second

// Both kinds of work append five ticks per second to their election's file.
const (
	shellWork = `while echo "${EPOCHREALTIME/./} $HOSTNAME $LEADER_TERM" >>"$LEADER_KEY.ticks"; do sleep 0.2; done`

	goWork = `ticks, err := os.OpenFile(os.Getenv("LEADER_KEY")+".ticks", os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		defer ticks.Close()
		host, _ := os.Hostname()
		for ctx.Err() == nil {
			log.New(ticks, "", 0).Println(time.Now().UnixMicro(), host, term)
			time.Sleep(200 * time.Millisecond)
		}`
)

// atCommit returns the path of a page in the commit under test, because today's program and URL may
// need a newer library.
func atCommit(t *testing.T, page string) string {
	t.Helper()
	return filepath.Join(releases.Tree(t, *commit), "bench", "sqlclusters", page)
}

// binaries has the paths of the programs under test.
type binaries struct{ leader, program string }

// build builds the command and a page's program, which gets work and a choice of election.
func build(t *testing.T, page string) binaries {
	t.Helper()
	source := strings.NewReplacer(
		`"scheduler"`, `os.Getenv("LEADER_KEY")`,
		"<-ctx.Done()", goWork,
	).Replace(docexample.Programs(t, atCommit(t, page))[0])
	file := filepath.Join(t.TempDir(), "main.go")
	must.Succeed(t, os.WriteFile(file, []byte(source), 0o600))
	return binaries{
		leader:  releases.Build(t, *commit, "cmd/leader", "build", "."),
		program: releases.BuildAgainst(t, *commit, file),
	}
}

// An election has at most one instance on each machine.
type election struct {
	key, url string
	command  []string
}

// A fleet is the set of elections on one cluster.
type fleet struct {
	*network
	binaries
	elections []election
}

func newFleet(t *testing.T, b binaries) *fleet {
	t.Helper()
	f := &fleet{network: newNetwork(t), binaries: b}
	t.Cleanup(f.expectNoOverlap)
	return f
}

// add adds one election for leader run, and one for the page's program, which reads variable.
func (f *fleet) add(name, url, variable string) {
	for _, e := range []election{
		{key: name + "-run", url: url, command: []string{f.leader, "run", "--", "bash", "-c", shellWork}},
		{key: name + "-go", url: url, command: []string{"env", variable, f.program}},
	} {
		f.write(e.key+".ticks", "")
		f.elections = append(f.elections, e)
	}
}

// launch starts an instance of each election on m.
func (f *fleet) launch(m *machine) {
	for _, e := range f.elections {
		m.start(e.key, append([]string{"env", "LEADER_KEY=" + e.key, "LEADER_STORE=" + e.url}, e.command...)...)
	}
}

// launchLeaders starts the instances on app1, and waits until they lead.
func (f *fleet) launchLeaders() {
	f.launch(f.app1)
	f.awaitWorkAfter(time.Now())
}

// launchFollowers starts the instances on app2, and waits until they have joined.
func (f *fleet) launchFollowers() {
	f.launch(f.app2)
	for _, e := range f.elections {
		f.app2.awaitOutput(f.app2.name, f.leader, "status", "--store", e.url, "--key", e.key)
	}
}

// A span is a series of consecutive ticks from one host in one term.
type span struct {
	host        string
	term        int64
	first, last time.Time
}

func (f *fleet) spans(e election) (spans []span) {
	f.t.Helper()
	ticks, err := os.ReadFile(filepath.Join(f.dir, e.key+".ticks"))
	must.Succeed(f.t, err)
	var previous span
	for line := range strings.Lines(string(ticks)) {
		if !strings.HasSuffix(line, "\n") { // it is still being written
			break
		}
		var tick span
		var micros int64
		_, err := fmt.Sscan(line, &micros, &tick.host, &tick.term)
		must.Succeed(f.t, err)
		tick.first = time.UnixMicro(micros)
		if tick.host != previous.host || tick.term != previous.term {
			spans = append(spans, tick)
		}
		spans[len(spans)-1].last = tick.first
		previous = tick
	}
	return spans
}

func (f *fleet) awaitWorkAfter(moment time.Time) {
	f.t.Helper()
	eventually(f.t, "every election to have a leader", func() error { return f.checkWorkAfter(moment) })
}

func (f *fleet) checkWorkAfter(moment time.Time) (err error) {
	for _, e := range f.elections {
		if spans := f.spans(e); len(spans) == 0 || spans[len(spans)-1].last.Before(moment) {
			err = errors.Join(err, fmt.Errorf("%s has no leader", e.key))
		}
	}
	return err
}

// survive calls fault, which must return when the database accepts writes again. It then waits for
// work that no earlier lease can cover, and logs the times.
func (f *fleet) survive(fault func()) {
	f.t.Helper()
	start := time.Now()
	fault()
	recovered := time.Now()
	f.t.Logf("the database accepts writes after %.1f s", recovered.Sub(start).Seconds())
	f.awaitWorkAfter(recovered.Add(defaultTTL))
	for _, e := range f.elections {
		spans := f.spans(e)
		elected := spans[len(spans)-1].first
		if elected.Before(start) {
			f.t.Logf("%s kept its term", e.key)
			continue
		}
		gap := elected.Sub(spans[len(spans)-2].last)
		f.t.Logf("%s had no leader for %.1f s, until %.1f s after the database recovered",
			e.key, gap.Seconds(), elected.Sub(recovered).Seconds())
	}
}

// expectTakeover checks that app2 leads every election.
func (f *fleet) expectTakeover() {
	f.t.Helper()
	for _, e := range f.elections {
		spans := f.spans(e)
		if got := spans[len(spans)-1].host; got != f.app2.name {
			f.t.Errorf("%s: got a leader on %s, want it on %s", e.key, got, f.app2.name)
		}
	}
}

func (f *fleet) expectNoOverlap() {
	for _, e := range f.elections {
		var previous span
		for _, s := range f.spans(e) {
			if s.term <= previous.term {
				f.t.Errorf("%s: %s worked in term %d after %s in term %d, want only increasing terms",
					e.key, s.host, s.term, previous.host, previous.term)
				break
			}
			previous = s
		}
	}
}
