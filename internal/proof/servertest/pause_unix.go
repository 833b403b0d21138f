//go:build unix

package servertest

import "syscall"

// Pause stops the server in its tracks. Connections stay open, and nothing is answered.
func (s *Server) Pause() { _ = s.Process.Signal(syscall.SIGSTOP) } // fails if it has ended

// Resume lets it go on, with all that has been sent to it meanwhile.
func (s *Server) Resume() { _ = s.Process.Signal(syscall.SIGCONT) }
