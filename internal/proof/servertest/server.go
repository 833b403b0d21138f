// Package servertest gives tests real servers to mistreat: to kill, to pause, to set back to older data. It has
// what all of them have in common, and those of etcd and Kubernetes.
package servertest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/proof/must"
)

const (
	patience = time.Minute      // for a server to begin; a machine busy with other tests may need much of it
	lingers  = 10 * time.Second // for so long, what a dead server has left behind may keep the next one from its port or memory
)

// Server is one of a test's own. It fails the test when it can't do what it was asked.
type Server struct {
	T       testing.TB
	Dir     string           // holds Data and the log
	Port    int              // of the loopback address; it stays the same across restarts
	Command func() *exec.Cmd // makes one for each start
	IsReady func() bool
	Process *child.Process // the latest one, nil before the first
}

// New prepares a server, which the test ends. Start needs its Command and IsReady.
func New(t testing.TB) *Server {
	s := &Server{T: t, Dir: child.Dir(t), Port: child.FreePort()}
	t.Cleanup(s.Kill)
	return s
}

// Program returns the path of a server's program, which is on the PATH or in .bin/. Else the test is skipped, and
// says which command gets the program.
func Program(t testing.TB, name, command string) string {
	t.Helper()
	paths := []string{name, "/usr/sbin/" + name} // an ordinary user's PATH may lack that
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		paths = append(paths, filepath.Join(dir, ".bin", name))
	}
	for _, path := range paths {
		if found, err := exec.LookPath(path); err == nil {
			return found
		}
	}
	t.Skipf("SKIPPED, NOT TESTED: there is no %s on the PATH, nor in .bin/: run `%s`", name, command)
	return ""
}

// Addr is host:port.
func (s *Server) Addr() string { return fmt.Sprint("127.0.0.1:", s.Port) }

// Start starts the server, for the first time or again, and returns when it is ready.
func (s *Server) Start() {
	s.T.Helper()
	must.Succeed(s.T, s.start())
}

var errEnded = errors.New("it ended at once")

// start fails no test, so that any goroutine may call it.
func (s *Server) start() error {
	err := s.startOnce()
	for deadline := time.Now().Add(lingers); errors.Is(err, errEnded) && time.Now().Before(deadline); err = s.startOnce() {
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil {
		s.Kill()
		return fmt.Errorf("start a server: %w; its log ends:\n%s", err, s.Log())
	}
	return nil
}

func (s *Server) startOnce() error {
	log, err := os.OpenFile(filepath.Join(s.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	command := s.Command()
	command.Stdout, command.Stderr = log, log
	if s.Process, err = child.Start(command); err != nil {
		return err
	}
	for deadline := time.Now().Add(patience); !s.IsReady(); time.Sleep(5 * time.Millisecond) {
		if s.HasEnded() {
			return errEnded
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("it is not ready within %v", patience)
		}
	}
	return nil
}

// Kill ends the server as a crash does, and returns when it is gone. One that has ended stays so.
func (s *Server) Kill() { s.Process.Kill() }

// HasEnded reports whether it has, or was never started.
func (s *Server) HasEnded() bool { return s.Process == nil || s.Process.HasEnded() }

// Log returns the last lines that it has logged.
func (s *Server) Log() string {
	text, _ := os.ReadFile(filepath.Join(s.Dir, "log"))
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-20):], "\n")
}

// Data is the folder of its data.
func (s *Server) Data() string { return filepath.Join(s.Dir, "data") }

// Pack returns a copy of its data. The options are for tar, which keeps who owns the files.
func (s *Server) Pack(options ...string) []byte {
	s.T.Helper()
	return must.Run(s.T, exec.Command("tar", append(options, "-cf", "-", "-C", s.Dir, "data")...))
}

// Unpack replaces the data of a server that doesn't run by what Pack has returned.
func (s *Server) Unpack(data []byte) {
	s.T.Helper()
	must.Succeed(s.T, os.RemoveAll(s.Data()))
	tar := exec.Command("tar", "-xf", "-", "-C", s.Dir)
	tar.Stdin = bytes.NewReader(data)
	must.Run(s.T, tar)
}

// FirstData is that of new servers of one kind. To make it takes seconds of a processor, so they share it.
type FirstData struct {
	mu     sync.Mutex
	packed []byte
}

// Give gives it to a server. Only the first one has to create it.
func (f *FirstData) Give(to *Server, create func()) {
	to.T.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.packed != nil {
		to.Unpack(f.packed)
		return
	}
	create()
	f.packed = to.Pack()
}
