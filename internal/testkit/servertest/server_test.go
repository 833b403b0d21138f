package servertest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

// finishedTest is a test with a given result, whose cleanups run at once.
type finishedTest struct {
	testing.TB
	failed    bool
	artifacts string
}

func (f finishedTest) Cleanup(cleanup func()) { cleanup() }
func (f finishedTest) Failed() bool           { return f.failed }
func (f finishedTest) ArtifactDir() string    { return f.artifacts }

func TestOnlyAFailedTestKeepsTheServersLog(t *testing.T) {
	server := &Server{Dir: t.TempDir(), Port: 6379}
	must.Succeed(t, os.WriteFile(filepath.Join(server.Dir, "log"), []byte("out of memory"), 0o600))
	for failed, want := range map[bool]string{true: "out of memory", false: ""} {
		artifacts := t.TempDir()

		server.KeepLogIfFailed(finishedTest{t, failed, artifacts})

		if got, _ := os.ReadFile(filepath.Join(artifacts, "server-6379.log")); string(got) != want {
			t.Errorf("failed = %v: kept the log %q, want %q", failed, got, want)
		}
	}
}

// silentTest fails if anything is logged.
type silentTest struct{ finishedTest }

func (s silentTest) Logf(format string, args ...any) {
	s.Errorf("got the message %q, want none", fmt.Sprintf(format, args...))
}

func TestServerWithoutALogIsNotReported(t *testing.T) {
	server := &Server{Dir: filepath.Join(t.TempDir(), "removed")}
	server.KeepLogIfFailed(silentTest{finishedTest{t, true, t.TempDir()}})
}

func TestRemovedArtifactsAreNotReported(t *testing.T) {
	server := &Server{Dir: t.TempDir()}
	must.Succeed(t, os.WriteFile(filepath.Join(server.Dir, "log"), []byte("out of memory"), 0o600))
	server.KeepLogIfFailed(silentTest{finishedTest{t, true, filepath.Join(t.TempDir(), "removed")}})
}
