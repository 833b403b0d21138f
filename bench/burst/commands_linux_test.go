package burst

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
)

// A program is the leader command of one version.
type program struct{ version, path string }

// programs returns the commands of the last release and of the working tree, and the URL of a Redis
// that is old enough to elect a leader at once.
func programs(b *testing.B) (_ []program, url string) {
	server := redistest.Start(b)
	all := []program{
		{version: releases.Last.Version, path: releases.Last.Leader(b)},
		{version: "now", path: releases.Release{Commit: releases.Today}.Leader(b)},
	}
	server.AwaitUptime(leaderelection.DefaultConfig().LockTTL + time.Second)
	return all, server.URL()
}

// line returns the command line that runs command under verb, such as "once --per day".
func (p program) line(verb, url, key string, command ...string) []string {
	flags := []string{"--quiet", "--config", os.DevNull, "--store", url, "--key", key, "--"}
	return slices.Concat([]string{p.path}, strings.Fields(verb), flags, command)
}

// BenchmarkOneCommand reports how long a single leader lock and a skipped leader once take.
func BenchmarkOneCommand(b *testing.B) {
	all, url := programs(b)
	for _, verb := range []string{"lock", "once --per 24h"} {
		for _, p := range all {
			b.Run(strings.Fields(verb)[0]+"/"+p.version, func(b *testing.B) {
				line := p.line(verb, url, b.Name(), "true")
				must.Run(b, exec.Command(line[0], line[1:]...)) // so that leader once skips the job from now on
				times := make([]time.Duration, 101)
				for n := range times {
					began := time.Now()
					must.Run(b, exec.Command(line[0], line[1:]...))
					times[n] = time.Since(began)
				}
				slices.Sort(times)
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(times[len(times)/2].Seconds()*1000, "median-ms")
			})
		}
	}
}

// BenchmarkCommands starts commands of five seconds together, each under its own key. It reports how
// many leader processes succeeded, how many commands were repeated, and when the last process exited.
func BenchmarkCommands(b *testing.B) {
	all, url := programs(b)
	for _, size := range []struct{ cpuPercent, commands int }{
		{cpuPercent: 10, commands: 20},
		{cpuPercent: 10, commands: 30},
		{cpuPercent: 10, commands: 40},
		{cpuPercent: 100, commands: 200},
	} {
		for _, verb := range []string{"lock", "once --per 24h"} {
			for _, p := range all {
				name := fmt.Sprintf("%d-percent/%d/%s/%s", size.cpuPercent, size.commands, strings.Fields(verb)[0], p.version)
				b.Run(name, func(b *testing.B) {
					starts := filepath.Join(b.TempDir(), "starts")
					lines := make([][]string, size.commands)
					for n := range lines {
						key := fmt.Sprint(starts, n) // unique, also with -count
						lines[n] = p.line(verb, url, key, "sh", "-c", `echo "$LEADER_KEY" >>"$0"; sleep 5`, starts)
					}
					runTogether(b, newCgroup(b, size.cpuPercent), lines)
					reportRepeats(b, starts)
				})
			}
		}
	}
}

// runTogether runs the command lines in the given cgroup.
func runTogether(b *testing.B, cgroup string, lines [][]string) {
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	gate, opener, err := os.Pipe()
	must.Succeed(b, err)
	defer gate.Close()
	const script = `read -r _; echo $$ >"$0/cgroup.procs" && exec "$@" </dev/null`
	commands := make([]*exec.Cmd, len(lines))
	for n, line := range lines {
		commands[n] = exec.CommandContext(ctx, "sh", append([]string{"-c", script, cgroup}, line...)...)
		commands[n].Stdin = gate
		must.Succeed(b, commands[n].Start())
	}

	began := time.Now()
	must.Succeed(b, opener.Close())
	succeeded := 0
	for _, command := range commands {
		if command.Wait() == nil {
			succeeded++
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(succeeded), "succeeded")
	b.ReportMetric(time.Since(began).Seconds(), "last-exit-s")
}

// reportRepeats reports how many lines of the file repeat an earlier one.
func reportRepeats(b *testing.B, file string) {
	text, _ := os.ReadFile(file) // missing if no command has started
	keys := slices.SortedFunc(bytes.Lines(text), bytes.Compare)
	starts := len(keys)
	b.ReportMetric(float64(starts-len(slices.CompactFunc(keys, bytes.Equal))), "repeats")
}

// newCgroup returns the directory of a new cgroup whose processes share a percentage of one core.
func newCgroup(b *testing.B, cpuPercent int) string {
	root := "/sys/fs/cgroup"
	limit := "cpu.max"
	if _, err := os.Stat(root + "/cpu/cpu.cfs_quota_us"); err == nil { // cgroup v1
		root += "/cpu"
		limit = "cpu.cfs_quota_us"
	}
	dir, err := os.MkdirTemp(root, "burst") //nolint:usetesting // it must be in the file system of cgroups
	if err != nil {
		b.Skipf("cannot create a cgroup: %v", err)
	}
	b.Cleanup(func() {
		time.Sleep(time.Second) // a killed guardian leaves the cgroup a moment after its parent
		must.Succeed(b, os.Remove(dir))
	})
	microseconds := cpuPercent * 1000 // in each period of 100 ms
	must.Succeed(b, os.WriteFile(filepath.Join(dir, limit), fmt.Append(nil, microseconds), 0))
	return dir
}
