//go:build unix

package redisstore_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/fakeredis"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The lease lasts an hour here, so a stall cannot end it, and the second instance leads only if the
// first has released it.
func TestServiceInTheGuideFinishesItsWorkAndHandsOver(t *testing.T) {
	t.Parallel()
	program := buildService(t, redistest.StartMini(t, fakeredis.WithUptime(24*time.Hour)).Addr())
	output, err := os.OpenFile(program+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must.Succeed(t, err)
	defer output.Close()
	logged := func() string { text, _ := os.ReadFile(output.Name()); return string(text) }
	terms := func() int {
		return len(slices.Compact(regexp.MustCompile(`an invoice, in term \d+\n`).FindAllString(logged(), -1)))
	}
	stop := func(service *child.Process) {
		await.That(t, "the leader starts sending an invoice", func() bool {
			return strings.Count(logged(), " sending ") > strings.Count(logged(), " sent\n")
		})
		must.Succeed(t, service.Signal(syscall.SIGTERM))
		await.That(t, "the service exits", service.HasEnded)
		must.Succeed(t, service.Err)
	}

	first := startService(t, program, output, http.StatusOK)
	await.That(t, "the first instance leads", func() bool { return terms() == 1 })
	second := startService(t, program, output, http.StatusOK)
	stop(first)
	await.That(t, "the second instance leads", func() bool { return terms() == 2 })
	stop(second)

	t.Log(logged())
	steps := strings.Join(regexp.MustCompile(` sending | sent\n`).FindAllString(logged(), -1), "")
	if strings.ReplaceAll(steps, " sending  sent\n", "") != "" {
		t.Error("an invoice was interrupted or two were sent at once, want each to finish before the next starts")
	}
}

func TestServiceInTheGuideIsNotReadyWithoutRedis(t *testing.T) {
	t.Parallel()
	startService(t, buildService(t, child.FreeAddress()), os.Stderr, http.StatusServiceUnavailable)
}

// buildService builds the program of docs/guides/leader.md with the test's addresses and a long
// lease.
func buildService(t *testing.T, redis string) string {
	t.Helper()
	text := docexample.Block(t, "../docs/guides/leader.md", "package main")
	for old, changed := range map[string]string{
		"localhost:6379":                        redis,
		`":" +`:                                 `"127.0.0.1:" +`,
		`leaderelection.NewConfig("scheduler")`: `longLease(leaderelection.NewConfig("scheduler"))`,
	} {
		if !strings.Contains(text, old) {
			t.Fatalf("the guide's program does not contain %s", old)
		}
		text = strings.Replace(text, old, changed, 1)
	}
	text += `func longLease(c *leaderelection.Config) *leaderelection.Config {
		c.LockTTL, c.HeartbeatInterval = time.Hour, 10*time.Minute // a release may take a heartbeat
		return c
	}`
	program := filepath.Join(t.TempDir(), "scheduler")
	must.Succeed(t, os.WriteFile(program+".go", []byte(text), 0o600))
	must.Run(t, testenv.Tool("go", "build", "-o", program, program+".go"))
	return program
}

// startService returns once /readyz responds with the given status. A follower must be ready too.
func startService(t *testing.T, program string, output *os.File, status int) *child.Process {
	t.Helper()
	port := child.FreePort()
	command := exec.Command(program)
	command.Env, command.Stderr = append(os.Environ(), fmt.Sprint("PORT=", port)), output
	service, err := child.Start(command)
	must.Succeed(t, err)
	t.Cleanup(service.Kill)
	await.That(t, fmt.Sprint("/readyz to respond with ", status), func() bool {
		response, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", port))
		return err == nil && response.Body.Close() == nil && response.StatusCode == status
	})
	return service
}
