package scale

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/releases"
)

// viewTime is how long a page stays open.
const viewTime = 30 * time.Second

// A viewCost is the cost of one view of a store. The times are sums over the rounds, and the other
// figures are the highest.
type viewCost struct {
	client, server time.Duration
	memoryKB       int64
	watches        int
}

// A view runs a command that shows all elections, and returns its state and its inotify watches.
type view func(b *testing.B, v version, store store, elections int) (state *os.ProcessState, watches int)

var views = []struct {
	name string
	run  view
}{
	{name: "`list`", run: list},
	{name: "`dashboard`", run: openDashboard},
}

// BenchmarkViews runs leader list and an open dashboard beside 1,000 and 10,000 finished jobs.
func BenchmarkViews(b *testing.B) {
	versions := []version{build(b, releases.Last), build(b, releases.Release{Version: "now", Commit: releases.Today})}
	for _, kind := range stores {
		for _, size := range sizes[1:] {
			b.Run(fmt.Sprint(kind.name, "/", size), func(b *testing.B) {
				store := kind.start(b)
				must.Run(b, exec.CommandContext(b.Context(), versions[1].program, store.url, "other", strconv.Itoa(size)))
				costs := make([]viewCost, len(views)*len(versions))
				rounds := 0
				for b.Loop() {
					rounds++
					for i := range costs {
						costs[i].measure(b, views[i/len(versions)].run, versions[i%len(versions)], store, size)
					}
				}
				fmt.Printf("\n| %d elections on %s | client's CPU ms | peak MB | inotify watches | server's CPU ms |\n", size, kind.name)
				fmt.Println("|---|---:|---:|---:|---:|")
				for i, c := range costs {
					fmt.Printf("| %s, %s | %d | %d | %d | %d |\n", views[i/len(versions)].name, versions[i%len(versions)].name,
						c.client.Milliseconds()/int64(rounds), c.memoryKB/1024, c.watches, c.server.Milliseconds()/int64(rounds))
				}
			})
		}
	}
}

func (c *viewCost) measure(b *testing.B, run view, v version, store store, elections int) {
	// A child's peak memory starts at this process's peak, so reset that.
	debug.FreeOSMemory()
	must.Succeed(b, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0))
	serverBefore := store.cpuTime()
	state, watches := run(b, v, store, elections)
	c.server += store.cpuTime() - serverBefore
	c.client += state.UserTime() + state.SystemTime()
	c.memoryKB = max(c.memoryKB, state.SysUsage().(*syscall.Rusage).Maxrss)
	c.watches = max(c.watches, watches)
}

func viewCommand(b *testing.B, v version, store store, args ...string) *exec.Cmd {
	command := exec.CommandContext(b.Context(), v.leader, args...)
	command.Env = append(os.Environ(), "LEADER_CONFIG="+os.DevNull, "LEADER_STORE="+store.url)
	command.Stderr = os.Stderr
	return command
}

func list(b *testing.B, v version, store store, elections int) (*os.ProcessState, int) {
	command := viewCommand(b, v, store, "list")
	output, err := command.Output()
	if listed := bytes.Count(output, []byte("\nother")); err != nil || listed != elections {
		b.Fatalf("leader list: got %d elections (error %v), want %d", listed, err, elections)
	}
	return command.ProcessState, 0
}

func openDashboard(b *testing.B, v version, store store, _ int) (*os.ProcessState, int) {
	command := viewCommand(b, v, store, "dashboard", "--listen", "127.0.0.1:0")
	output, err := command.StdoutPipe()
	must.Succeed(b, err)
	must.Succeed(b, command.Start())
	line, err := bufio.NewReader(output).ReadString('\n')
	must.Succeed(b, err)
	_, address, _ := strings.Cut(strings.TrimSpace(line), " at ")
	if !readEvents(b, address) {
		fmt.Printf("\n%s had not read all elections after %v, so its costs are too low\n", v.name, viewTime)
	}
	watches := inotifyWatches(command.Process.Pid)
	must.Succeed(b, command.Process.Kill())
	_ = command.Wait() // reports the signal
	return command.ProcessState, watches
}

// readEvents reads the page's stream for viewTime, and reports whether it has had every election.
func readEvents(b *testing.B, address string) (isComplete bool) {
	ctx, cancel := context.WithTimeout(b.Context(), viewTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"events", nil)
	must.Succeed(b, err)
	response, err := http.DefaultClient.Do(request)
	must.Succeed(b, err)
	defer func() { _ = response.Body.Close() }()
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		isComplete = isComplete || bytes.Contains(lines.Bytes(), []byte(`"complete":true`))
	}
	if ctx.Err() == nil {
		b.Fatalf("the stream has ended early: %v", lines.Err())
	}
	return isComplete
}

func inotifyWatches(pid int) (watches int) {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
	for _, descriptor := range descriptors {
		text, _ := os.ReadFile(descriptor) // empty if it has been closed
		watches += bytes.Count(text, []byte("inotify wd:"))
	}
	return watches
}
