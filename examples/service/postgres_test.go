//go:build unix

package main

import (
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// This file uses the repository's internal test helpers. Leave it out when you copy the service.

const wrote = "wrote a tick"

func TestServiceOnPostgreSQL(t *testing.T) {
	server := postgrestest.Start(t)
	program := filepath.Join(t.TempDir(), "service")
	must.Run(t, testenv.Tool("go", "build", "-o", program, "."))
	db, err := sql.Open("pgx", server.URL())
	must.Succeed(t, err)
	defer db.Close()

	t.Log("An error that a retry cannot fix ends the service.")
	start(t, program, "", "1h").awaitFailure("set DATABASE_URL")
	start(t, program, "postgres://127.0.0.1:port", "1h").awaitFailure("cannot parse")
	start(t, program, strings.Replace(server.URL(), "/postgres?", "/missing?", 1), "1h").awaitFailure("the database does not exist")

	t.Log("The service waits for the database, and can be stopped meanwhile.")
	server.Kill()
	// The first election waits for one lease, so this lease is short.
	first, stopped := start(t, program, server.URL(), "2s"), start(t, program, server.URL(), "2s")
	stopped.awaitLog("cannot create the tables", 1)
	stopped.stop()
	first.awaitLog("cannot create the tables", 2)
	first.awaitResponse("/livez", http.StatusOK, "")
	first.awaitResponse("/readyz", http.StatusServiceUnavailable, "")
	first.awaitResponse("/leader", http.StatusServiceUnavailable, "")
	first.awaitResponse("/metrics", http.StatusOK, "go_goroutines")
	server.Start()
	first.awaitLog(wrote, 1)
	first.stop()

	// From here on, leases last an hour, so a stall cannot change the leader.
	t.Log("Only one of two instances writes.")
	second := start(t, program, server.URL(), "1h")
	second.awaitLog(wrote, 1)
	third := start(t, program, server.URL(), "1h")
	second.awaitRole(http.StatusOK, 1)
	third.awaitRole(http.StatusServiceUnavailable, 0)
	second.awaitLog(wrote, second.count(wrote)+2)
	if n := third.count(wrote); n != 0 {
		t.Errorf("the follower wrote %d ticks, want 0", n)
	}

	t.Log("After SIGTERM, the follower takes over.")
	second.stop()
	third.awaitLog(wrote, 1)
	third.awaitRole(http.StatusOK, 1)

	// Record a later term, as a successor would. The leader does not notice before its next renewal,
	// so only the fence can stop its writes.
	t.Log("A former leader's write is rejected.")
	_, err = db.Exec(`UPDATE leader_terms SET term = term + 1 WHERE key = $1`, electionName)
	must.Succeed(t, err)
	var before, after int
	must.Succeed(t, db.QueryRow(`SELECT count(*) FROM ticks`).Scan(&before))
	third.awaitFailure("refused a write of term")
	must.Succeed(t, db.QueryRow(`SELECT count(*) FROM ticks`).Scan(&after))
	if before < 5 || after != before {
		t.Errorf("got %d ticks before the later term and %d after, want at least 5 and no change", before, after)
	}
}

// An instance is a process that runs the service.
type instance struct {
	t       *testing.T
	process *child.Process
	address string
	logFile string
}

func start(t *testing.T, program, url, ttl string) *instance {
	t.Helper()
	output, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must.Succeed(t, err)
	defer output.Close()
	i := &instance{t: t, address: servertest.FreeAddress(), logFile: output.Name()}
	command := exec.Command(program, "-listen", i.address, "-ttl", ttl)
	command.Env, command.Stderr = append(os.Environ(), "DATABASE_URL="+url), output
	i.process, err = child.Start(command)
	must.Succeed(t, err)
	t.Cleanup(func() {
		i.process.Kill()
		t.Logf("log of %s:\n%s", i.address, i.log())
	})
	return i
}

func (i *instance) log() string {
	text, err := os.ReadFile(i.logFile)
	must.Succeed(i.t, err)
	return string(text)
}

func (i *instance) count(message string) int { return strings.Count(i.log(), message) }

func (i *instance) awaitLog(message string, times int) {
	i.t.Helper()
	await.That(i.t, fmt.Sprintf("%s to log %q %d times", i.address, message, times), func() bool { return i.count(message) >= times })
}

// awaitResponse waits until path responds with the status and a body that contains text.
func (i *instance) awaitResponse(path string, status int, text string) {
	i.t.Helper()
	client := http.Client{Timeout: await.Timeout}
	await.Success(i.t, i.address+path, func() error {
		response, err := client.Get("http://" + i.address + path)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && (response.StatusCode != status || !strings.Contains(string(body), text)) {
			return fmt.Errorf("got status %d and %q, want %d and %q", response.StatusCode, body, status, text)
		}
		return err
	})
}

// awaitRole waits until the instance is ready, and /leader and /metrics report the given values.
func (i *instance) awaitRole(leaderStatus, isLeader int) {
	i.t.Helper()
	i.awaitResponse("/livez", http.StatusOK, "")
	i.awaitResponse("/readyz", http.StatusOK, "")
	i.awaitResponse("/leader", leaderStatus, "")
	i.awaitResponse("/metrics", http.StatusOK, fmt.Sprintf("leaderelection_is_leader{election=%q} %d\n", electionName, isLeader))
}

// stop sends SIGTERM and expects a clean exit.
func (i *instance) stop() {
	i.t.Helper()
	must.Succeed(i.t, i.process.Signal(syscall.SIGTERM))
	await.That(i.t, i.address+" to exit", i.process.HasEnded)
	must.Succeed(i.t, i.process.Err)
}

// awaitFailure waits until the instance fails, and expects the cause in its log.
func (i *instance) awaitFailure(cause string) {
	i.t.Helper()
	await.That(i.t, i.address+" to exit", i.process.HasEnded)
	if i.process.Err == nil || i.count(cause) == 0 {
		i.t.Errorf("%s exited with error %v, want a failure and %q in its log", i.address, i.process.Err, cause)
	}
}
