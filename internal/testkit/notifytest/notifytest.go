//go:build unix

// Package notifytest is a fake service manager for tests: a socket that records sd_notify messages.
package notifytest

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
)

// Manager records what a service sends to the socket at Path.
type Manager struct {
	t    *testing.T
	Path string

	mu       sync.Mutex
	received []string // one element per assignment, a line such as "READY=1"
}

// New starts a Manager that is closed when the test ends.
func New(t *testing.T) *Manager {
	t.Helper()
	dir, err := os.MkdirTemp("", "notify") //nolint:usetesting // a socket path is limited to 108 bytes, and t.TempDir is long
	must.Succeed(t, err)
	m := &Manager{t: t, Path: filepath.Join(dir, "socket")}
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.Path, Net: "unixgram"})
	must.Succeed(t, err)
	var listening sync.WaitGroup
	listening.Go(func() {
		for buffer := make([]byte, 1<<16); ; {
			n, err := socket.Read(buffer)
			if err != nil {
				return
			}
			m.mu.Lock()
			m.received = append(m.received, strings.Split(strings.TrimSuffix(string(buffer[:n]), "\n"), "\n")...)
			m.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		_ = socket.Close()
		listening.Wait()
		_ = os.RemoveAll(dir)
	})
	return m
}

// Block stops reading after the next message, until the returned function is called.
func (m *Manager) Block() (resume func()) {
	m.mu.Lock()
	return m.mu.Unlock
}

// All returns the assignments received so far.
func (m *Manager) All() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.received)
}

// First returns the first assignment other than [WatchdogPing].
func (m *Manager) First() string {
	return slices.DeleteFunc(m.All(), func(line string) bool { return line == WatchdogPing })[0]
}

// Await waits for an assignment that contains text.
func (m *Manager) Await(text string) {
	m.t.Helper()
	await.That(m.t, "systemd to receive "+text, func() bool {
		return slices.ContainsFunc(m.All(), func(line string) bool { return strings.Contains(line, text) })
	})
}

// WatchdogPing is the assignment that feeds the watchdog.
const WatchdogPing = "WATCHDOG=1"
