//go:build unix

package migration_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

const replicas = 2

// A fleet runs the processes of one program. They append to one log, so the order of its lines is
// the order in which they were written.
type fleet struct {
	t         *testing.T
	program   string
	arguments []string
	logFile   string
	started   int
}

// A deployment is the replicas of one release.
type deployment struct {
	release   string
	names     []string
	processes []*child.Process
}

// An event is a line of the log, such as "old-1 10:00:00.000000 EVENT begin 1799575200".
type event struct {
	instance string
	kind     string // started, attempt (at the old lock), begin or end (of work)
	due      string // only for the begin of a scheduled run
}

func newFleet(t *testing.T, program string, arguments []string) *fleet {
	f := &fleet{t: t, program: program, arguments: arguments, logFile: filepath.Join(t.TempDir(), "log")}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(read(t, f.logFile))
		}
	})
	return f
}

func (f *fleet) deploy(release string) deployment {
	f.t.Helper()
	output, err := os.OpenFile(f.logFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must.Succeed(f.t, err)
	defer output.Close()
	d := deployment{release: release}
	for range replicas {
		f.started++
		name := fmt.Sprint(release, "-", f.started)
		command := exec.Command(f.program, f.arguments...)
		command.Args = append(command.Args, "-release", release, "-name", name)
		command.Stderr = output
		process, err := child.Start(command)
		must.Succeed(f.t, err)
		f.t.Cleanup(process.Kill)
		d.names = append(d.names, name)
		d.processes = append(d.processes, process)
	}
	await.That(f.t, "the instances to start", func() bool { return f.count("started", d) == replicas })
	return d
}

// stop ends one replica after the other, and expects clean exits.
func (f *fleet) stop(d deployment) {
	f.t.Helper()
	for i, process := range d.processes {
		if process.HasEnded() {
			f.t.Fatalf("%s exited with %v, want it to run until it is stopped", d.names[i], process.Err)
		}
		must.Succeed(f.t, process.Signal(syscall.SIGTERM))
		await.That(f.t, d.names[i]+" to exit", process.HasEnded)
		must.Succeed(f.t, process.Err)
	}
}

func (f *fleet) events() (events []event) {
	for line := range strings.Lines(read(f.t, f.logFile)) {
		prefix, text, isEvent := strings.Cut(line, " EVENT ")
		text, isComplete := strings.CutSuffix(text, "\n")
		if isEvent && isComplete {
			instance, _, _ := strings.Cut(prefix, " ")
			kind, due, _ := strings.Cut(text, " ")
			events = append(events, event{instance: instance, kind: kind, due: due})
		}
	}
	return events
}

// count returns how many events of a kind the deployments have logged.
func (f *fleet) count(kind string, deployments ...deployment) (n int) {
	for _, e := range f.events() {
		for _, d := range deployments {
			if e.kind == kind && slices.Contains(d.names, e.instance) {
				n++
			}
		}
	}
	return n
}

// lostLease matches the log of a term that has ended with ErrLeaseExpired.
var lostLease = regexp.MustCompile("term ended.*the lease (may have )?expired")

func (f *fleet) hasLostALease() bool {
	return lostLease.MatchString(read(f.t, f.logFile))
}
