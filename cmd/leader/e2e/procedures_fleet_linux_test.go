package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/doctor"
)

// A fleet is the instances of one service, and the operator's shell.
type fleet struct {
	*testing.T
	dir       string
	program   string   // the binary for new instances
	env       []string // for new instances and the operator's commands
	flags     []string // of the last launch or rolling update
	instances map[string]*process
	problems  []string // failed checks, which a stall can cause

	// A procedure that changes users, passwords or server settings sets restartStore, which the
	// ending calls. One that is documented to lose the records of jobs sets losesRecords.
	restartStore func()
	losesRecords bool

	application application // shares the store, and must be unharmed at the ending; can be nil
}

// recordShift is the command of the instances. It holds a lock on a file for as long as it lives,
// so it detects an overlap of any length.
const recordShift = `exec 9>>"$0/lock"; flock -n 9; echo $LEADER_ID $LEADER_TERM $$ $? >>"$0/shifts"; exec cat`

// A shift is one run of the command.
type shift struct {
	id         string
	term       int64
	pid        int
	lockStatus int // not 0 if another command was still alive
}

func (s shift) isWorking() bool { return syscall.Kill(s.pid, 0) == nil }

func (f *fleet) shifts() (all []shift) {
	text, _ := os.ReadFile(filepath.Join(f.dir, "shifts")) // missing before the first term
	for line := range strings.Lines(string(text)) {
		var s shift
		if _, err := fmt.Sscan(line, &s.id, &s.term, &s.pid, &s.lockStatus); err == nil {
			all = append(all, s)
		}
	}
	return all
}

func (f *fleet) checkShifts() {
	var previous shift
	for _, s := range f.shifts() {
		if s.lockStatus != 0 || s.term <= previous.term {
			f.problemf("got %+v after %+v, want no overlap and a higher term", s, previous)
		}
		previous = s
	}
}

func (f *fleet) problemf(format string, args ...any) {
	f.problems = append(f.problems, fmt.Sprintf(format, args...))
}

// use makes later instances and commands use the store at url.
func (f *fleet) use(url string, env ...string) {
	f.env = append([]string{"LEADER_STORE=" + url}, env...)
}

// launch starts two instances, and returns when one leads and both have joined. The first launch
// also runs the daily job.
func (f *fleet) launch(flags ...string) shift {
	f.Helper()
	f.flags = flags
	f.start("a", flags...)
	f.start("b", flags...)
	if f.jobRuns() == 0 {
		f.runJob()
	}
	leader := f.awaitLeader()
	for id := range f.instances {
		f.awaitJoined(id) // after a stall, an instance can take over without ever having followed
	}
	return leader
}

func (f *fleet) start(id string, flags ...string) *process {
	f.Helper()
	args := slices.Concat([]string{"run", "--key", "jobs", "--id", id}, flags, []string{"--", "sh", "-c", recordShift, f.dir})
	f.instances[id] = startProgram(f.T, f.program, f.env, args...)
	return f.instances[id]
}

func (f *fleet) stop(id string) {
	f.Helper()
	f.instances[id].signal(syscall.SIGTERM)
	f.instances[id].status()
	delete(f.instances, id)
}

func (f *fleet) stopAll() {
	f.Helper()
	for _, instance := range f.instances {
		instance.signal(syscall.SIGTERM)
	}
	for _, instance := range f.instances {
		instance.status()
	}
	clear(f.instances)
}

// roll restarts the instances one at a time, with the current program and environment.
func (f *fleet) roll(flags ...string) {
	f.Helper()
	f.flags = flags
	for _, id := range []string{"a", "b"} {
		f.stop(id)
		f.start(id, flags...)
		f.awaitJoined(id)
	}
}

// awaitJoined waits until an instance leads or knows the leader.
func (f *fleet) awaitJoined(id string) {
	f.Helper()
	await(f.T, id+" to join", func() bool {
		time.Sleep(50 * time.Millisecond)
		log := f.instances[id].stderr.String()
		return strings.Contains(log, " leader=") || strings.Contains(log, "leading")
	})
}

// runJob starts the daily job, and waits until it has run or has been skipped.
func (f *fleet) runJob() {
	f.Helper()
	f.awaitJob(f.startJob())
}

func (f *fleet) startJob() *process {
	f.Helper()
	return start(f.T, f.env, "once", "--key", "jobs-daily", "--per", "24h", "--", "sh", "-c", `echo run >>"$0/runs"`, f.dir)
}

func (f *fleet) awaitJob(job *process) {
	f.Helper()
	if status := job.status(); status != 0 {
		f.problemf("the daily job: got status %d, want 0", status)
	}
}

func (f *fleet) jobRuns() int {
	return strings.Count(contentOf(filepath.Join(f.dir, "runs")), "\n")
}

// awaitLeader waits until an instance is working.
func (f *fleet) awaitLeader() (last shift) {
	f.Helper()
	await(f.T, "a leader", func() bool {
		time.Sleep(50 * time.Millisecond) // dozens of these tests run at once
		if all := f.shifts(); len(all) > 0 {
			last = all[len(all)-1]
		}
		return last.pid != 0 && last.isWorking()
	})
	return last
}

func (f *fleet) awaitEnd(s shift) {
	f.Helper()
	await(f.T, "the end of the work of "+s.id, func() bool {
		time.Sleep(50 * time.Millisecond)
		return !s.isWorking()
	})
}

// expectSameTerm checks that the work outlasts the current lease.
func (f *fleet) expectSameTerm(s shift) {
	time.Sleep(defaultTTL)
	if !s.isWorking() {
		f.problemf("%s lost term %d, want it to keep the term", s.id, s.term)
	}
}

// expectStableLeader checks that a leader is elected and can renew its lease.
func (f *fleet) expectStableLeader() {
	f.Helper()
	f.expectSameTerm(f.awaitLeader())
}

// awaitNewTerm restarts the leader, and waits until the store has granted a new term. Use it after
// steps whose outage may or may not outlast the lease.
func (f *fleet) awaitNewTerm() shift {
	f.Helper()
	id := f.awaitLeader().id
	f.stop(id)
	f.start(id, f.flags...)
	return f.awaitLeader()
}

// operatorEnv returns the environment with the operator's login in place of the instances'.
func (f *fleet) operatorEnv() []string {
	env := make([]string, len(f.env))
	for i, variable := range f.env {
		env[i] = strings.Replace(variable, loginOf("elector"), loginOf("operator"), 1)
	}
	return env
}

// leader runs an operator's command for the election, and returns its output. A later --key selects
// another election.
func (f *fleet) leader(wantStatus int, args ...string) string {
	f.Helper()
	env := f.env
	if !slices.Contains([]string{"run", "once", "lock", "doctor"}, args[0]) { // those need a candidate's login
		env = f.operatorEnv()
	}
	command := start(f.T, env, slices.Concat(args[:1], []string{"--key", "jobs"}, args[1:])...)
	status := command.statusWithin(3 * time.Minute) // end-quarantine can take a minute
	output := command.stdout.String() + command.stderr.String()
	if status != wantStatus {
		f.problemf("leader %v: got status %d, want %d:\n%s", args, status, wantStatus, output)
	}
	return output
}

// expectCleanReport checks that the doctor has no warning for the instances' user. It ignores the
// checks of timing, which a busy machine can affect.
func (f *fleet) expectCleanReport(flags ...string) {
	f.Helper()
	output := f.leader(0, append([]string{"doctor", "--output", "json"}, flags...)...)
	for _, check := range decode[doctor.Diagnosis](f.T, output, json.Unmarshal).Checks {
		isTiming := check.Check == "round-trip" || check.Check == "clock"
		if check.Status != doctor.OK && !isTiming {
			f.problemf("the doctor's check %s: got %s (%s), want OK", check.Check, check.Status, check.Found)
		}
	}
}

// expectIn checks that the output of a command contains want.
func (f *fleet) expectIn(output, want string) {
	if !strings.Contains(output, want) {
		f.problemf("got the following output, want %q in it:\n%s", want, output)
	}
}
