//go:build linux

package bench

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

var hostReplicas = flag.Int("replicas", 0, "the number of replicas of each Redis in BenchmarkSteadyCost")

// A host is a process that runs hostElections, together with its own Redis.
type host struct {
	t       testing.TB
	process *child.Process
	pid     int
	queries io.Writer
	replies *json.Decoder
	redis   *redis.Client
}

// startHost starts a host that campaigns in count elections.
func startHost(t testing.TB, library string, count int) *host {
	server := redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0"))
	for range *hostReplicas {
		redistest.Start(t).Follow(server)
	}
	command := exec.Command(os.Args[0], hostCommand, library, server.Addr(), strconv.Itoa(count))
	command.Stderr = os.Stderr
	queries, err := command.StdinPipe()
	must.Succeed(t, err)
	replies, err := command.StdoutPipe()
	must.Succeed(t, err)
	process, err := child.Start(command)
	must.Succeed(t, err)
	t.Cleanup(process.Kill)
	return &host{t: t, process: process, pid: command.Process.Pid, queries: queries, replies: json.NewDecoder(replies), redis: server.Client(t)}
}

func (h *host) status(query string) (status hostStatus) {
	_, err := fmt.Fprintln(h.queries, query)
	must.Succeed(h.t, err)
	must.Succeed(h.t, h.replies.Decode(&status))
	return status
}

// awaitLeaders waits until the host leads count elections. It polls less often than package await,
// because the host may have almost no CPU time to spare.
func (h *host) awaitLeaders(count int, timeout time.Duration) error {
	for start := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		leading := h.status(askTerms).Leading
		if leading == int64(count) {
			return nil
		}
		if time.Since(start) > timeout {
			return fmt.Errorf("got %d leaders after %v, want %d", leading, timeout, count)
		}
	}
}

// usage is what a host and its Redis had used at some time.
type usage struct {
	at                  time.Time
	clientCPU, redisCPU float64 // in seconds
	bytes               float64
}

func (h *host) usage() usage {
	clientCPU := h.status(askTerms).CPU.Seconds()
	info, err := h.redis.Info(h.t.Context()).Result()
	must.Succeed(h.t, err)
	return usage{
		at:        time.Now(),
		clientCPU: clientCPU,
		redisCPU:  h.field(info, "used_cpu_sys") + h.field(info, "used_cpu_user"),
		bytes:     h.field(info, "total_net_input_bytes") + h.field(info, "total_net_output_bytes"),
	}
}

// megabytes returns one of the process's memory sizes.
func (h *host) megabytes(name string) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", h.pid))
	must.Succeed(h.t, err)
	return h.field(string(status), name) * 1024 / 1e6
}

// field returns the number on the line of text that starts with name and a colon.
func (h *host) field(text, name string) float64 {
	match := regexp.MustCompile(`(?m)^` + name + `:\s*([\d.]+)`).FindStringSubmatch(text)
	if match == nil {
		h.t.Fatalf("%s is missing from:\n%s", name, text)
	}
	value, err := strconv.ParseFloat(match[1], 64)
	must.Succeed(h.t, err)
	return value
}
