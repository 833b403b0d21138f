package redistest

import (
	"net"
	"strconv"
	"strings"

	"example.com/leaderelection/internal/testkit/await"
)

// IsolateWithReplica partitions the first server (the initial primary) as Isolate does, but leaves
// the last replica on that server's side. After changeSides, the sentinels reach that replica
// again, and move it to the new primary. The first server stays isolated.
func (s *Sentinels) IsolateWithReplica() (changeSides func()) {
	s.t.Helper()
	first := s.Servers[0]
	replica := s.Servers[len(s.Servers)-1]
	link := s.backs[replica.Addr()]
	s.announce(replica, link.Addr())

	s.Isolate()
	replica.must("REPLICAOF", "127.0.0.1", strconv.Itoa(first.Port)) // bypasses the proxy
	return link.Restore
}

// announce makes the sentinels know a replica of the first server only by another address.
func (s *Sentinels) announce(replica *Server, addr string) {
	s.t.Helper()
	_, port, _ := net.SplitHostPort(addr)
	replica.Configure("replica-announce-port", port)
	replica.must("CLIENT", "KILL", "TYPE", "master")
	await.That(s.t, "the replica's new address", func() bool {
		return strings.Contains(s.Servers[0].replication(), "port="+port+",state=online")
	})
	for _, sentinel := range s.sentinels {
		sentinel.must("SENTINEL", "RESET", masterName)
	}
	s.awaitDiscovery()
}
