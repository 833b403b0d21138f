package redistest

import (
	"strings"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/servertest"
)

// disconnectReplicas closes the links of replicas that log in as the default user, and refuses new
// ones.
func (s *Server) disconnectReplicas() {
	s.T.Helper()
	s.must("ACL", "SETUSER", "default", "-psync", "-sync")
	s.must("CLIENT", "KILL", "TYPE", "replica")
}

// SeparateReplication makes the server's only replica, which connects through front, reconnect
// through a second proxy, and returns that proxy. Clients that connect later bypass the second proxy.
func (s *Server) SeparateReplication(front *servertest.Proxy) *servertest.Proxy {
	s.T.Helper()
	isOnline := func() bool { return strings.Contains(s.replication(), "state=online") }
	await.That(s.T, "the replica's first link", isOnline)
	proxy := servertest.NewProxy(s.T, s.Addr())
	front.Redirect(proxy.Addr())
	s.must("CLIENT", "KILL", "TYPE", "replica")
	await.That(s.T, "the replica's new link", isOnline)
	front.Redirect(s.Addr())
	return proxy
}
