//go:build unix

package run

import (
	"io/fs"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/guardian"
)

// terminal is a terminal that has been lent to the command.
//
// The command runs in its own process group, which makes it a background job: reading from the
// terminal would stop it with SIGTTIN, and Ctrl-C would not reach it. So this process moves the
// command to the foreground, as a shell does, and takes the terminal back when the command exits.
type terminal struct {
	fd    int
	group int         // the process group of this process
	modes *term.State // saved because a killed command cannot restore them
}

// lendTerminal prepares to run a command in the foreground of the terminal. It returns nil if there
// is no terminal, if this process is in the background, or if it is part of a pipeline whose other
// programs need the terminal too.
func lendTerminal() *terminal {
	stdin := int(os.Stdin.Fd())
	if out, err := os.Stdout.Stat(); !term.IsTerminal(stdin) || err == nil && out.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0 {
		return nil
	}
	t := &terminal{fd: stdin, group: unix.Getpgrp()}
	if foreground, err := unix.IoctlGetInt(stdin, unix.TIOCGPGRP); err != nil || foreground != t.group {
		return nil
	}
	modes, err := term.GetState(stdin)
	if err != nil {
		return nil
	}
	t.modes = modes
	signal.Ignore(guardian.JobControl...) // a suspended process could not renew the lease
	return t
}

// takeBack returns this process to the terminal's foreground after the command has exited with the
// given status. The terminal signals only its foreground process group, so this process misses a
// Ctrl-C, Ctrl-\ or hangup that terminated the command; takeBack returns that signal so that the
// caller can handle it. closed reports whether the terminal has been closed, even if the command
// survived that.
func (t *terminal) takeBack(status int) (interrupted syscall.Signal, closed bool) {
	if t == nil {
		return 0, false
	}
	err := unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, t.group)
	_ = term.Restore(t.fd, t.modes)
	signal.Reset(guardian.JobControl...)
	switch sig := syscall.Signal(status - exit.Signalled); sig {
	case syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP:
		return sig, err != nil
	default:
		return 0, err != nil
	}
}

// terminalIsGone reports whether a SIGHUP was caused by the terminal being closed. It waits briefly
// before it checks, because the signal arrives just before the terminal goes away if the shell has
// died or is forwarding its own SIGHUP.
func terminalIsGone() bool {
	time.Sleep(100 * time.Millisecond)
	return !atTerminal()
}

// atTerminal reports whether stdin, stdout or stderr is the controlling terminal of this process.
func atTerminal() bool {
	for _, file := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
		if _, err := unix.IoctlGetInt(int(file.Fd()), unix.TIOCGPGRP); err == nil {
			return true
		}
	}
	return false
}
