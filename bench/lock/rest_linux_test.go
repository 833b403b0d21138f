package lock

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
	"example.com/leaderelection/internal/testkit/servertest"
)

// A way is one way of waiting. In its shell commands, $0 is the program, and $KEY and $ADDR are
// a name and an address that no other way uses.
type way struct {
	name    string
	holder  string // takes the lease first, and is not measured; can be empty
	line    string
	request string // a path on $ADDR whose response a client keeps reading; can be empty
}

const holdsLock = `"$0" lock --key $KEY -- sleep 3600`

var ways = []way{
	{name: "`leader lock`, while its command sleeps", line: holdsLock},
	{name: "`leader run`, as a follower", holder: holdsLock, line: `"$0" run --key $KEY -- true`},
	{name: "`leader once`, waiting", holder: holdsLock, line: `"$0" once --key $KEY --per 1h -- true`},
	{name: "`leader serve`, leading", line: `"$0" serve --attended=false --key $KEY --listen $ADDR`},
	{name: "`leader serve --attended`, without a client", line: `"$0" serve --attended --key $KEY --listen $ADDR`},
	{name: "The same, with a client", line: `"$0" serve --attended --grace 0s --key $KEY --listen $ADDR`, request: "/lead"},
	{name: "`leader watch`, into a pipe", holder: holdsLock, line: `"$0" watch --key $KEY`},
	{
		name:   "The same, on a terminal",
		holder: holdsLock,
		line:   `env TERM=xterm script -qec "stty rows 40 cols 120; exec '$0' watch --key $KEY" /dev/null`,
	},
	{name: "`leader dashboard`, without a page", line: `"$0" dashboard --listen $ADDR`},
	{name: "The same, with a page", line: `"$0" dashboard --listen $ADDR`, request: "/events"},
}

// BenchmarkRest measures the CPU time and the wakeups of processes that have nothing to do, with the
// last release and the working tree. All processes of a store run at the same time.
func BenchmarkRest(b *testing.B) {
	etcdctl := servertest.Program(b, "etcdctl", "apt-get install etcd-client")
	programs := []string{releases.Last.Leader(b), releases.Release{Commit: releases.Today}.Leader(b)}
	etcd := servertest.StartEtcd(b, 1).Members[0].Addr()
	for _, store := range []struct{ name, url string }{
		{name: "etcd", url: "etcd://" + etcd},
		{name: "Redis", url: redistest.Start(b).URL()},
		{name: "directory", url: "file://" + b.TempDir()},
	} {
		b.Run(store.name, func(b *testing.B) {
			all := make([]resting, 0, len(ways)*len(programs)+1)
			for _, w := range ways {
				for _, program := range programs {
					all = append(all, w.start(b, program, store.url))
				}
			}
			reference := way{line: `"$0" --endpoints ` + etcd + ` lock $KEY sleep 3600`}
			all = append(all, reference.start(b, etcdctl, ""))
			costs := measureRest(b, all)

			fmt.Printf("\n| on %s: CPU time in µs (wakeups) per second | %s | now |\n|---|---:|---:|\n", store.name, releases.Last.Version)
			for n, w := range ways {
				fmt.Printf("| %s | %v | %v |\n", w.name, costs[2*n], costs[2*n+1])
			}
			fmt.Printf("| `etcdctl lock`, while its command sleeps | %[1]v | %[1]v |\n", costs[len(costs)-1])
		})
	}
}

// resting is a process that was started for a way of waiting.
type resting struct {
	program string
	pid     int
}

func (w way) start(b *testing.B, program, url string) resting {
	addr := servertest.New(b).Addr()
	key := "rest-" + strings.NewReplacer(".", "-", ":", "-").Replace(addr)
	env := append(os.Environ(), "LEADER_CONFIG="+os.DevNull, "LEADER_STORE="+url, "KEY="+key, "ADDR="+addr)
	if w.holder != "" {
		holder := startShell(b, env, w.holder, program)
		await.That(b, "the holder's command", func() bool { return len(treeOf(holder)) == 3 })
	}
	pid := startShell(b, env, w.line, program)
	if w.request != "" {
		await.That(b, "a response", func() bool { return keepReading(b, "http://"+addr+w.request) })
	}
	return resting{program: program, pid: pid}
}

// startShell starts a shell command that runs until the benchmark ends, and returns its PID.
func startShell(b *testing.B, env []string, line, program string) int {
	command := exec.CommandContext(b.Context(), "sh", "-c", "exec "+line, program)
	command.Env = env
	command.Cancel = func() error {
		for _, pid := range treeOf(command.Process.Pid) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		return nil
	}
	_, err := command.StdinPipe() // script would pass the end of its input on to the terminal
	must.Succeed(b, err)
	must.Succeed(b, command.Start())
	b.Cleanup(func() { _ = command.Wait() })
	return command.Process.Pid
}

// keepReading requests a stream and reads it in the background. It reports whether there is one.
func keepReading(b *testing.B, url string) bool {
	request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, url, nil)
	must.Succeed(b, err)
	response, err := http.DefaultClient.Do(request) //nolint:bodyclose // the goroutine below closes it
	if err != nil {
		return false
	}
	go func() {
		defer response.Body.Close()
		_, _ = io.Copy(io.Discard, response.Body)
	}()
	return response.StatusCode == http.StatusOK
}

// cost is the CPU time in microseconds and the number of wakeups, either in total or per second.
type cost struct{ cpu, wakeups float64 }

func (c cost) String() string { return fmt.Sprintf("%.0f (%.0f)", c.cpu, c.wakeups) }

// measureRest returns the cost per second of each process.
func measureRest(b *testing.B, all []resting) []cost {
	time.Sleep(15 * time.Second) // a new election first waits for one lease
	costs := make([]cost, len(all))
	for n, r := range all {
		costs[n] = r.total(b)
	}
	const seconds = 60
	time.Sleep(seconds * time.Second)
	for n, r := range all {
		after := r.total(b)
		costs[n].cpu = (after.cpu - costs[n].cpu) / seconds
		costs[n].wakeups = (after.wakeups - costs[n].wakeups) / seconds
	}
	return costs
}

// total returns the cost so far of the processes that run r's program, including a guardian.
func (r resting) total(b *testing.B) (sum cost) {
	program, err := os.Stat(r.program)
	must.Succeed(b, err)
	for _, pid := range treeOf(r.pid) {
		if running, _ := os.Stat(fmt.Sprintf("/proc/%d/exe", pid)); !os.SameFile(running, program) {
			continue
		}
		for _, stat := range readThreads(pid, "schedstat") {
			var ran, waited, wakeups float64
			_, _ = fmt.Sscan(stat, &ran, &waited, &wakeups) // empty if the thread has exited
			sum.cpu += ran / 1000
			sum.wakeups += wakeups
		}
	}
	if sum.wakeups == 0 {
		b.Fatalf("%s has exited", r.program)
	}
	return sum
}

// treeOf returns pid and its descendants.
func treeOf(pid int) []int {
	tree := []int{pid}
	for child := range strings.FieldsSeq(strings.Join(readThreads(pid, "children"), " ")) {
		childPID, _ := strconv.Atoi(child)
		tree = slices.Concat(tree, treeOf(childPID))
	}
	return tree
}

// readThreads returns the content of the named file in /proc for each thread of a process.
func readThreads(pid int, name string) (contents []string) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/%s", pid, name))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		contents = append(contents, string(text))
	}
	return contents
}
