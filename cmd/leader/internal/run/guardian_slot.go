//go:build unix

package run

import (
	"context"
	"sync"

	"example.com/leaderelection/cmd/leader/internal/guardian"
)

// guardianSlot holds this process's guardian. A guardian is started before its term, so that it does
// not delay a new leader, and runs only one command. Each term calls start, commandEnded and putBack,
// and then replace if another term can follow.
//
// Only the running method may be called concurrently with the others.
type guardianSlot struct {
	input commandInput // the standard input that each new guardian inherits
	// idle is nil from the call of start until the call of putBack, so that dismiss cannot kill the
	// guardian during a term.
	idle *guardian.Guardian

	mu      sync.Mutex         // held while a command is being started; see running
	current *guardian.Guardian // nil while no command is running
}

func (s *guardianSlot) newGuardian() (*guardian.Guardian, error) {
	return guardian.New(s.input.file, guardianName)
}

// awaitReady waits for the startup of the idle guardian, if there is one.
func (s *guardianSlot) awaitReady(ctx context.Context) {
	if s.idle != nil {
		s.idle.AwaitReady(ctx)
	}
}

// start takes the idle guardian, and calls run to make it start a command.
func (s *guardianSlot) start(run func(*guardian.Guardian) error) (*guardian.Guardian, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle == nil || s.idle.IsGone() { // the guardian was killed while idle
		if err := s.replace(); err != nil {
			return nil, err
		}
	}
	g := s.idle
	s.idle = nil
	s.input.mark()
	if err := run(g); err != nil {
		return nil, err
	}
	s.current = g
	return g, nil
}

// running returns the guardian of the running command, or nil if there is none. It blocks while a
// command is being started: the command can already be printing output, and a signal sent in
// response must not be lost.
func (s *guardianSlot) running() *guardian.Guardian {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// commandEnded makes running return nil, so that signals are no longer forwarded.
func (s *guardianSlot) commandEnded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = nil
}

// putBack keeps g, whose command and --after hook have ended, until replace or dismiss is called.
// Until then, g can release the lease if this process dies.
func (s *guardianSlot) putBack(g *guardian.Guardian) { s.idle = g }

// replace starts the guardian for the next command.
func (s *guardianSlot) replace() (err error) {
	s.dismiss() // first, because guardian.New allows only one guardian at a time
	s.idle, err = s.newGuardian()
	return err
}

// dismiss kills the idle guardian, if there is one.
func (s *guardianSlot) dismiss() {
	if s.idle != nil {
		s.idle.Dismiss()
	}
}

// isKilledByFilter reports whether a seccomp filter has killed the idle guardian.
func (s *guardianSlot) isKilledByFilter() bool { return s.idle != nil && s.idle.IsKilledByFilter() }
