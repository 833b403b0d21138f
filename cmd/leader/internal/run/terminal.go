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

// A command in a process group of its own is a background job to its terminal:
// reading would stop it (SIGTTIN), and ctrl-C would not reach it. So leader lends
// it the terminal, as a shell does, and takes it back when the command has ended.
type terminal struct {
	fd    int
	group int         // leader's own
	modes *term.State // a killed command can't put back what it had changed
}

// lendTerminal prepares for a command that is to own the terminal. It returns nil
// where there is none to lend: leader runs in the background itself, or in a
// pipeline, of which the other programs need it too.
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
	signal.Ignore(guardian.JobControl...) // a leader that is stopped stops renewing
	return t
}

// takeBack makes leader the owner of the terminal again. What has ended the command
// there was meant for leader too, though only the owner was told: that signal is
// returned, of ctrl-C, ctrl-\, or a terminal that was closed. A command may also have
// survived the latter.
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

// terminalIsGone is for who was at one and gets a SIGHUP. That comes a moment before the
// terminal is gone if the shell has died, or passes on what it was sent itself.
func terminalIsGone() bool {
	time.Sleep(100 * time.Millisecond)
	return !atTerminal()
}

// atTerminal reports whether somebody sits at a terminal that leader belongs to.
func atTerminal() bool {
	for _, file := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
		if _, err := unix.IoctlGetInt(int(file.Fd()), unix.TIOCGPGRP); err == nil {
			return true
		}
	}
	return false
}
