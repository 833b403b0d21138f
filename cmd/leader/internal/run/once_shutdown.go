//go:build unix

package run

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// isShuttingDown reports whether systemd is shutting the machine down. systemd stops units one
// after another, so a service or container that a job needs can be stopped long before this process.
func isShuttingDown() bool {
	switch state := systemState(); state {
	case "", "unknown":
		// Only root can query systemd without D-Bus, which is among the first services to stop.
		return inferShutdown("/run/dbus/system_bus_socket", "/run/nologin", busTimeout)
	default:
		return state == "stopping"
	}
}

// systemState returns the output of "systemctl is-system-running".
func systemState() string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, "systemctl", "is-system-running")
	cmd.Env = withoutWatchdog(os.Environ())
	cmd.WaitDelay = time.Second
	state, _ := cmd.Output() // fails in every state but "running", and without systemd
	return strings.TrimSpace(string(state))
}

// busTimeout limits the wait for a D-Bus daemon that hangs.
const busTimeout = 2 * time.Second

// inferShutdown reports whether the D-Bus socket or the nologin file shows a shutdown in progress.
// It is meant for the time after the D-Bus daemon has stopped. systemd keeps the daemon's socket
// open until it has blocked logins by writing the nologin file, so at first the socket shows the
// shutdown, and later the file does.
func inferShutdown(socket, nologin string, timeout time.Duration) bool {
	switch err := pingBus(socket, timeout); {
	case err == nil:
		// The nologin file proves nothing yet, because it appears five minutes before a scheduled
		// shutdown.
		return false
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		// During a shutdown, systemd accepts and then closes each connection to the socket, instead
		// of starting the daemon again.
		return true
	default:
		return announcesShutdown(nologin)
	}
}

// pingBus returns nil if a D-Bus daemon replies on the socket.
func pingBus(socket string, timeout time.Duration) error {
	conn, err := net.DialTimeout("unix", socket, timeout)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	// A daemon replies with its authentication methods. If the write fails, so does the read.
	_, _ = io.WriteString(conn, "\x00AUTH\r\n")
	_, err = conn.Read(make([]byte, 256))
	return err
}

// announcesShutdown reports whether systemd wrote the nologin file for a shutdown. With other texts,
// the file also exists during the boot, or for maintenance.
func announcesShutdown(nologin string) bool {
	text, _ := os.ReadFile(nologin)
	return strings.HasPrefix(string(text), "System is going down.")
}
