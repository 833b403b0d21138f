//go:build unix

package lock

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// BenchmarkTurn compares "leader lock" with "etcdctl lock". The commands take turns on one
// etcd, so that the machine's load affects them equally. Each cell is the median of the rounds.
func BenchmarkTurn(b *testing.B) {
	etcdctl := servertest.Program(b, "etcdctl", "apt-get install etcd-client")
	address := servertest.StartEtcd(b, 1).Members[0].Addr()
	ours := []string{buildLeader(b), "lock", "--store", "etcd://" + address, "--key", "counter", "--quiet", "--"}
	theirs := []string{etcdctl, "--endpoints", address, "lock", "counter", "--"}
	loads := []struct {
		name         string
		load         load
		ours, theirs []round
	}{
		{name: "alone", load: load{contenders: 1, turns: 20}},
		{name: "20 contenders", load: load{contenders: 20, turns: 5}},
		{name: "20 contenders and a command of 0.5 s", load: load{contenders: 20, turns: 2, suffix: "; sleep 0.5"}},
	}
	takeTurns(b, address, ours, load{contenders: 1, turns: 1}) // waits for the quarantine of a new election
	for b.Loop() {
		for i := range loads {
			row := &loads[i]
			row.ours = append(row.ours, takeTurns(b, address, ours, row.load))
			row.theirs = append(row.theirs, takeTurns(b, address, theirs, row.load))
		}
	}

	fmt.Print("\n| per turn | `leader lock` | `etcdctl lock` | ratio |\n|---|---:|---:|---:|\n")
	for _, figure := range []struct {
		name, format string
		of           func(round) float64
	}{
		{name: "Time", format: "%.0f ms", of: func(r round) float64 { return r.time }},
		{name: "Callers' CPU time", format: "%.0f ms", of: func(r round) float64 { return r.cpu }},
		{name: "Requests", format: "%.1f", of: func(r round) float64 { return r.requests }},
	} {
		for _, load := range loads {
			our, their := medianOf(load.ours, figure.of), medianOf(load.theirs, figure.of)
			fmt.Printf("| %s, %s | "+figure.format+" | "+figure.format+" | %.1f |\n", figure.name, load.name, our, their, our/their)
		}
	}
}

// A load is a number of contenders, each of which takes a number of turns.
type load struct {
	contenders, turns int
	suffix            string // of the shell command
}

// round holds the averages per turn of one round. The times are in milliseconds.
type round struct{ time, cpu, requests float64 }

func medianOf(rounds []round, figure func(round) float64) float64 {
	values := make([]float64, 0, len(rounds))
	for _, r := range rounds {
		values = append(values, figure(r))
	}
	slices.Sort(values)
	return values[len(values)/2]
}

// takeTurns lets each contender increment a shared counter under the lock command for the given number
// of turns, and checks that no increment was lost.
func takeTurns(b *testing.B, etcd string, lock []string, l load) round {
	counter := filepath.Join(b.TempDir(), "counter")
	must.Succeed(b, os.WriteFile(counter, []byte("0\n"), 0o600))
	// The write does not truncate the file, which takes milliseconds on some file systems.
	line := slices.Concat(lock, []string{"sh", "-c", `read n <"$0"; echo $((n + 1)) 1<>"$0"` + l.suffix, counter})

	var cpu atomic.Int64
	var wg sync.WaitGroup
	requestsBefore, began := requestsOf(b, etcd), time.Now()
	for range l.contenders {
		wg.Go(func() {
			for range l.turns {
				cmd := exec.CommandContext(b.Context(), line[0], line[1:]...)
				if output, err := cmd.CombinedOutput(); err != nil {
					b.Errorf("%v: %v\n%s", line, err, output)
					return
				}
				cpu.Add(int64(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())) // includes its children
			}
		})
	}
	wg.Wait()
	elapsed, total := time.Since(began), l.contenders*l.turns

	if got, err := os.ReadFile(counter); string(got) != fmt.Sprintln(total) {
		b.Fatalf("%s: got the counter %q (error %v), want %d", lock[0], got, err, total)
	}
	perTurn := func(d time.Duration) float64 { return d.Seconds() * 1000 / float64(total) }
	return round{
		time:     perTurn(elapsed),
		cpu:      perTurn(time.Duration(cpu.Load())),
		requests: (requestsOf(b, etcd) - requestsBefore) / float64(total),
	}
}

var startedCalls = regexp.MustCompile(`(?m)^grpc_server_started_total\{.*\} (\S+)$`)

// requestsOf returns how many calls and streams an etcd has started.
func requestsOf(b *testing.B, etcd string) (total float64) {
	response, err := http.Get("http://" + etcd + "/metrics")
	must.Succeed(b, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	must.Succeed(b, err)
	for _, match := range startedCalls.FindAllStringSubmatch(string(metrics), -1) {
		count, err := strconv.ParseFloat(match[1], 64)
		must.Succeed(b, err)
		total += count
	}
	return total
}

// buildLeader builds the command as make build does, and returns its path.
func buildLeader(b *testing.B) string {
	leader := filepath.Join(b.TempDir(), "leader")
	build := testenv.Tool("go", "build", "-C", "../../cmd/leader", "-o", leader, ".")
	build.Env = append(build.Env, "CGO_ENABLED=0")
	must.Run(b, build)
	return leader
}
