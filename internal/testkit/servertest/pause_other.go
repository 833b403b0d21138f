//go:build !unix

package servertest

// Pause skips the test, because this system cannot freeze a process.
func (s *Server) Pause() { s.T.Skip("the test freezes a server, which needs Unix") }

// Resume does nothing, because Pause has ended the test.
func (*Server) Resume() {}
