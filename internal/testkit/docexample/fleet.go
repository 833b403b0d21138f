//go:build unix

package docexample

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// RunUntilElected calls [RunTwoTerms] for the example program on a store's documentation page,
// which logs "scheduling, in term" when it is elected. The argument page is the path of the
// Markdown file.
func RunUntilElected(t *testing.T, page string, env ...string) {
	t.Helper()
	RunTwoTerms(t, page, "scheduling, in term", env...)
}

// RunTwoTerms checks that the last program on a page works in its second term, and exits cleanly on
// SIGTERM. The program must log message only once in each term.
func RunTwoTerms(t *testing.T, page, message string, env ...string) {
	t.Helper()
	instance := expireFirstTerm(t, page, message, env)
	// The election logs through a queue, so the program could log message in its second term before
	// "term ended" appears. The two are therefore awaited separately.
	instance.Await("term ended")
	instance.Await(message, message)
	instance.Stop()
}

// RunLoopForTwoTerms is like [RunTwoTerms], for a program that keeps logging message while it leads.
func RunLoopForTwoTerms(t *testing.T, page, message string, env ...string) {
	t.Helper()
	instance := expireFirstTerm(t, page, message, env)
	instance.Await(message, "term ended", message)
	instance.Stop()
}

// expireFirstTerm runs the last program on a page until it logs message, and then freezes it until
// its lease has expired.
func expireFirstTerm(t *testing.T, page, message string, env []string) *Instance {
	t.Helper()
	const defaultLease = 10 * time.Second
	instance := NewFleet(t, lastProgram(t, page)).Start(env...)
	instance.Await(message)
	must.Succeed(t, instance.Signal(syscall.SIGSTOP))
	time.Sleep(defaultLease)
	must.Succeed(t, instance.Signal(syscall.SIGCONT))
	return instance
}

// Waits checks that the last program on a page waits for a database that is down or does not
// respond, and that the program exits cleanly on SIGTERM. Both must happen within a minute. Waits
// shortens the program's 30-second timeout to one second.
func Waits(t *testing.T, page string, env ...string) {
	t.Helper()
	program := strings.Replace(lastProgram(t, page), "30*time.Second", "time.Second", 1)
	instance := NewFleet(t, program).Start(env...)
	timeout := time.AfterFunc(time.Minute, instance.Kill)
	defer timeout.Stop()
	instance.Await("waiting for the database")
	instance.Stop()
}

func lastProgram(t *testing.T, page string) string {
	t.Helper()
	programs := Programs(t, page)
	return programs[len(programs)-1]
}

// A Fleet runs instances of one program. They append to one log, so the order of its lines is the
// order in which they were written.
type Fleet struct {
	Dir string // the instances' working directory

	t      *testing.T
	binary string
}

// logPrefix is a source file that starts each line of a program's log with its process ID.
const logPrefix = `package main
import ("fmt"; "log"; "os")
func init() { log.SetPrefix(fmt.Sprint(os.Getpid(), " ")) }`

// NewFleet builds a program from its source texts.
func NewFleet(t *testing.T, sources ...string) *Fleet {
	t.Helper()
	f := &Fleet{Dir: t.TempDir(), t: t, binary: Build(t, append(sources, logPrefix)...)}
	t.Cleanup(func() { t.Log(f.text()) })
	return f
}

// Start starts an instance, which is killed when the test ends.
func (f *Fleet) Start(env ...string) *Instance {
	f.t.Helper()
	output, err := os.OpenFile(f.logFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must.Succeed(f.t, err)
	defer func() { _ = output.Close() }()
	command := exec.Command(f.binary)
	command.Dir = f.Dir
	command.Env = append(os.Environ(), env...)
	command.Stderr = output
	process, err := child.Start(command)
	must.Succeed(f.t, err)
	f.t.Cleanup(process.Kill)
	return &Instance{Process: process, fleet: f}
}

// A Line is a line of a fleet's log.
type Line struct {
	Pid  int // 0 if the line was not written with package log
	Text string
}

// Log returns the complete lines that the instances have logged.
func (f *Fleet) Log() (lines []Line) {
	for line := range strings.Lines(f.text()) {
		if text, isComplete := strings.CutSuffix(line, "\n"); isComplete {
			prefix, _, _ := strings.Cut(text, " ")
			pid, _ := strconv.Atoi(prefix)
			lines = append(lines, Line{Pid: pid, Text: text})
		}
	}
	return lines
}

func (f *Fleet) logFile() string { return filepath.Join(f.Dir, "log") }

func (f *Fleet) text() string {
	text, _ := os.ReadFile(f.logFile()) // missing until the first start
	return string(text)
}

// An Instance is a process of a [Fleet].
type Instance struct {
	*child.Process
	fleet *Fleet
}

// Await waits until the instance's log has lines with the given texts, in that order.
func (i *Instance) Await(texts ...string) {
	i.fleet.t.Helper()
	await.That(i.fleet.t, fmt.Sprintf("process %d to log %q", i.Pid, texts), func() bool {
		missing := texts
		for _, line := range i.fleet.Log() {
			if len(missing) > 0 && line.Pid == i.Pid && strings.Contains(line.Text, missing[0]) {
				missing = missing[1:]
			}
		}
		return len(missing) == 0
	})
}

// Stop sends SIGTERM, and expects a clean exit.
func (i *Instance) Stop() {
	t := i.fleet.t
	t.Helper()
	must.Succeed(t, i.Signal(syscall.SIGTERM))
	await.That(t, "the program to exit", i.HasEnded)
	must.Succeed(t, i.Err)
}
