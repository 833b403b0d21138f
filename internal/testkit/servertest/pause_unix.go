//go:build unix

package servertest

import "syscall"

// Pause freezes the server. Connections stay open, but requests get no response.
func (s *Server) Pause() { _ = s.Process.Signal(syscall.SIGSTOP) } // fails if the server has exited

// Resume unfreezes the server, which then processes the requests sent during the pause.
func (s *Server) Resume() { _ = s.Process.Signal(syscall.SIGCONT) }
