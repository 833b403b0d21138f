package burst

import (
	"bufio"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
	"example.com/leaderelection/internal/testkit/servertest"
)

// timeLimit is the period of a job that is due every minute.
const timeLimit = time.Minute

// A condition is what holds a burst back.
type condition struct {
	name      string
	roundTrip time.Duration // to the store
	cpuShare  float64       // of one core; 0 for no limit
	memory    string        // the value of GOMEMLIMIT; empty for no limit
	sizes     []int
}

var conditions = []condition{
	{name: "near", sizes: []int{100, 1000, 10_000}},
	{name: "50ms", roundTrip: 50 * time.Millisecond, sizes: []int{100, 1000, 10_000}},
	{name: "tenth-core", cpuShare: 0.1, sizes: []int{100, 1000}},
	{name: "tenth-core-64MiB", cpuShare: 0.1, memory: "64MiB", sizes: []int{1000}},
}

// BenchmarkBurst reports the runs, the last start and return, the CPU time and the peak memory of one
// process with three instances.
func BenchmarkBurst(b *testing.B) {
	versions := []struct{ name, program string }{
		{name: releases.Last.Version, program: releases.BuildAgainst(b, releases.Last.Commit, "testdata/jobs.go")},
		{name: "now", program: releases.BuildAgainst(b, releases.Today, "testdata/jobs.go")},
	}
	stores := []struct {
		name  string
		start func(*testing.B) string
	}{
		{name: "Redis", start: func(b *testing.B) string { return "redis://" + redistest.Start(b).Addr() }},
		{name: "PostgreSQL", start: func(b *testing.B) string { return postgrestest.Start(b).URL() }},
	}
	for _, store := range stores {
		b.Run(store.name, func(b *testing.B) {
			address := store.start(b)
			for _, c := range conditions {
				for _, jobs := range c.sizes {
					for _, version := range versions {
						b.Run(fmt.Sprint(c.name, "/", jobs, "/", version.name), func(b *testing.B) {
							measure(b, version.program, delayed(b, address, c.roundTrip), jobs, c)
						})
					}
				}
			}
		})
	}
}

// delayed returns a URL that reaches the same server with the given round-trip time.
func delayed(b *testing.B, address string, roundTrip time.Duration) string {
	if roundTrip == 0 {
		return address
	}
	parsed, err := url.Parse(address)
	must.Succeed(b, err)
	proxy := servertest.NewProxy(b, parsed.Host)
	proxy.Delay(roundTrip / 2)
	parsed.Host = proxy.Addr()
	return parsed.String()
}

func measure(b *testing.B, program, address string, jobs int, c condition) {
	command := exec.CommandContext(b.Context(), program, address, fmt.Sprint(jobs), timeLimit.String())
	command.Env = append(os.Environ(), "GOMEMLIMIT="+c.memory)
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	must.Succeed(b, err)
	pipe, err := command.StdoutPipe()
	must.Succeed(b, err)
	output := bufio.NewReader(pipe)
	must.Succeed(b, command.Start())
	_, err = fmt.Fscanf(output, "ready\n")
	must.Succeed(b, err)

	setup, err := cpuTime(command.Process)
	must.Succeed(b, err)
	if c.cpuShare > 0 {
		go limitCPU(command.Process, c.cpuShare, setup)
	}
	_, err = fmt.Fprintln(input)
	must.Succeed(b, err)
	var ran, runs, lastStart, lastReturn, peakKB float64
	_, err = fmt.Fscan(output, &ran, &runs, &lastStart, &lastReturn, &peakKB)
	must.Succeed(b, err)
	must.Succeed(b, command.Wait())

	state := command.ProcessState
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ran, "jobs-run")
	b.ReportMetric(runs-ran, "repeats")
	b.ReportMetric(lastStart, "last-start-s")
	b.ReportMetric(lastReturn, "last-return-s")
	b.ReportMetric((state.UserTime() + state.SystemTime() - setup).Seconds(), "cpu-s")
	b.ReportMetric(peakKB/1024, "peak-MB")
}

// limitCPU stops a process whenever it has used more than its share of a core, as a container's limit
// does. It returns when the process has exited.
func limitCPU(process *os.Process, share float64, usedBefore time.Duration) {
	began := time.Now()
	for range time.Tick(5 * time.Millisecond) {
		used, err := cpuTime(process)
		signal := syscall.SIGCONT
		if (used - usedBefore).Seconds() > share*time.Since(began).Seconds() {
			signal = syscall.SIGSTOP
		}
		if err != nil || process.Signal(signal) != nil {
			return
		}
	}
}

func cpuTime(process *os.Process) (time.Duration, error) {
	clock := int32(^process.Pid<<3 | 2) // as clock_getcpuclockid(3) computes it
	var used unix.Timespec
	err := unix.ClockGettime(clock, &used)
	return time.Duration(used.Nano()), err
}
