//go:build unix

package e2e

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// A witness is a command that records when it was alive: its start time, and the current time,
// which it updates every millisecond. A test can then determine whether two commands, or any of
// their child processes, were ever alive at the same time.

// withChildren are the flags of a witness that ignores SIGTERM and has two children.
var withChildren = []string{"-stubborn", "-family", "-runaway"}

// processCount is the number of processes of a witness with children.
const processCount = 3

// witness is the main function of a witness. It exits when the test closes its standard input, even
// if leader no longer supervises it.
func witness(args []string) {
	flags := flag.NewFlagSet("witness", flag.ExitOnError)
	dir := flags.String("dir", "", "the output directory")
	name := flags.String("name", "command", "the prefix of the file name")
	stubborn := flags.Bool("stubborn", false, "ignore signals")
	family := flags.Bool("family", false, "start a child that ignores signals")
	runaway := flags.Bool("runaway", false, "start a child that ignores signals, in a new session")
	interval := flags.Duration("every", time.Millisecond, "how often to record the time")
	_ = flags.Parse(args)

	term := make(chan os.Signal, 1)
	if *stubborn {
		signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	} else {
		signal.Notify(term, syscall.SIGTERM)
	}
	if *family {
		startChild(*dir, *name+"-child", nil)
	}
	if *runaway {
		startChild(*dir, *name+"-runaway", &syscall.SysProcAttr{Setsid: true})
	}
	orphaned := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(orphaned)
	}()

	file, err := os.Create(filepath.Join(*dir, fmt.Sprintf("%s-%s-%d", *name, os.Getenv("LEADER_ID"), os.Getpid())))
	if err != nil {
		panic(err)
	}
	first, tick := time.Now(), time.NewTicker(*interval)
	for {
		if _, err := file.WriteAt(fmt.Appendf(nil, "%20d %20d", first.UnixNano(), time.Now().UnixNano()), 0); err != nil {
			panic(err)
		}
		select {
		case <-tick.C:
		case <-term:
			return
		case <-orphaned:
			return
		}
	}
}

// startChild starts another witness as a child of this one.
func startChild(dir, name string, attr *syscall.SysProcAttr) {
	child := exec.Command(os.Args[0], "witness", "-dir", dir, "-name", name, "-stubborn")
	child.Stdin, child.Stderr, child.SysProcAttr = os.Stdin, os.Stderr, attr
	if err := child.Start(); err != nil {
		panic(err)
	}
}

// witnessRecord is the lifetime that a witness recorded.
type witnessRecord struct {
	file        string
	pid         int
	first, last time.Time
}

// witnessRecords returns the records of all witnesses that instance id has started.
func witnessRecords(t *testing.T, dir, id string) []witnessRecord {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*-"+id+"-*"))
	must.Succeed(t, err)
	var all []witnessRecord
	for _, file := range files {
		text, err := os.ReadFile(file)
		must.Succeed(t, err)
		var first, last int64
		pid, _ := strconv.Atoi(file[strings.LastIndex(file, "-")+1:])
		if n, _ := fmt.Sscan(string(text), &first, &last); n == 2 {
			all = append(all, witnessRecord{filepath.Base(file), pid, time.Unix(0, first), time.Unix(0, last)})
		}
	}
	return all
}

// awaitWitnesses waits until instance id has at least n witnesses and each has run for a short
// time, and returns their records.
func awaitWitnesses(t *testing.T, dir, id string, n int) []witnessRecord {
	t.Helper()
	const while = 50 * time.Millisecond
	var all []witnessRecord
	await(t, fmt.Sprintf("%d witnesses of %s", n, id), func() bool {
		all = witnessRecords(t, dir, id)
		for _, each := range all {
			if each.last.Sub(each.first) < while {
				return false
			}
		}
		return len(all) >= n
	})
	return all
}

// expectSuccession waits until instance "second" has taken over from "first", which must have run
// at least the given number of processes. It fails the test if processes of the two instances were
// ever alive at the same time. It compares every pair, because on a busy machine the instances may
// have alternated earlier.
func expectSuccession(t *testing.T, dir string, processes int) {
	t.Helper()
	if overlap := succession(t, dir, processes); overlap > 0 {
		t.Errorf("two commands were alive at the same time for %v", overlap)
	}
}

// succession is like expectSuccession, but returns the longest overlap instead of failing on it.
func succession(t *testing.T, dir string, processes int) (overlap time.Duration) {
	t.Helper()
	latter := awaitWitnesses(t, dir, "second", 1)
	former := witnessRecords(t, dir, "first") // read last, so that a survivor has a later timestamp
	if len(former) < processes {
		t.Errorf("there were %d witnesses of first, want %d", len(former), processes)
	}
	for _, f := range former {
		for _, l := range latter {
			if f.first.Before(l.last) && l.first.Before(f.last) {
				t.Logf("%s was still alive %v after %s had begun", f.file, f.last.Sub(l.first), l.file)
				overlap = max(overlap, f.last.Sub(l.first))
			} else {
				t.Logf("%s ended %v before %s began", f.file, l.first.Sub(f.last), l.file)
			}
		}
	}
	return overlap
}

// runExpiryScenario runs a two-instance scene in which a lease expires while a command is running. The
// scene calls succeeds when the second instance should take over, which checks for overlap like
// expectSuccession. The command must be killed within one second, so the scene is retried if a busy
// machine misses that deadline.
func runExpiryScenario(t *testing.T, flags, witness []string, scene func(r *instancePair, succeeds func())) {
	t.Helper()
	var overlap time.Duration
	retryIfStalled(func() bool {
		r := two(t, flags, witness...)
		scene(r, func() { overlap = succession(t, r.dir, r.processes) })
		return overlap == 0
	})
	if overlap > 0 {
		t.Errorf("two commands were alive at the same time for %v", overlap)
	}
}

// witnessCommand returns the arguments that make leader run a witness as its COMMAND.
func witnessCommand(dir string, flags ...string) []string {
	return append([]string{"--", os.Args[0], "witness", "-dir", dir}, flags...)
}
