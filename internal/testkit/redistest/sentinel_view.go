package redistest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"example.com/leaderelection/internal/testkit/await"
)

// Primary returns the server that most sentinels report as the primary, or nil if there is none.
func (s *Sentinels) Primary() *Server {
	s.t.Helper()
	votes := map[*Server]int{}
	for _, sentinel := range running(s.sentinels) {
		votes[s.byAddr(sentinel.namedPrimary())]++
	}
	for server, n := range votes {
		if n > sentinelCount/2 {
			return server
		}
	}
	return nil
}

// SetDownAfter sets how long a server must be unresponsive before the sentinels consider it down.
func (s *Sentinels) SetDownAfter(after time.Duration) {
	s.t.Helper()
	for _, sentinel := range running(s.sentinels) {
		sentinel.must("SENTINEL", "SET", masterName, "down-after-milliseconds", after.Milliseconds())
	}
}

// AwaitPrimary waits until most sentinels report a primary other than the given server, and the new
// primary reports itself as one. During the wait, it sets the time after which the sentinels
// consider a server down to s.DownAfter, or to a second by default. If that time is a second and
// the wait is long, it raises the time to ten seconds. Afterward, it sets the time to a minute, so
// that a stall of the machine causes no failover.
func (s *Sentinels) AwaitPrimary(not *Server) *Server {
	s.t.Helper()
	after, begun := cmp.Or(s.DownAfter, downAfter), time.Now()
	s.SetDownAfter(after)
	var primary *Server
	await.That(s.t, "another primary", func() bool {
		// Sentinel never promotes a replica that has been disconnected for ten times the down-after
		// time, and stalled sentinels may have missed that window.
		if after == downAfter && time.Since(begun) > 20*time.Second {
			after = 10 * downAfter
			s.SetDownAfter(after)
		}
		primary = s.Primary()
		return primary != nil && primary != not && !primary.HasEnded() && primary.isPrimary()
	})
	s.SetDownAfter(noFailover)
	return primary
}

// AwaitHealth waits until all running servers are in sync with a single primary, and all running
// sentinels report that state.
func (s *Sentinels) AwaitHealth() {
	s.t.Helper()
	await.That(s.t, "a healthy deployment", func() bool {
		primary := s.Primary()
		return primary != nil && s.allReplicateFrom(primary) && all(s.sentinels, func(sentinel *Server) bool {
			return s.byAddr(sentinel.namedPrimary()) == primary && // the flags below show that no failover is in progress
				sentinel.reports("MASTER", 1, "flags:master") &&
				sentinel.reports("REPLICAS", len(running(s.Servers))-1, "flags:slave", "master-link-status:ok")
		})
	})
}

// Failover starts a manual failover of a healthy primary. Use AwaitPrimary to wait for it to
// finish.
func (s *Sentinels) Failover() {
	s.t.Helper()
	sentinel := running(s.sentinels)[0].Client(s.t)
	await.That(s.t, "a failover", func() bool { // a sentinel refuses while it is busy with an earlier one
		return sentinel.Do(context.Background(), "SENTINEL", "FAILOVER", masterName).Err() == nil
	})
}

// StopReplication stops the replicas from receiving the primary's writes. Sentinel still considers
// them eligible for promotion for about ten seconds.
func (s *Sentinels) StopReplication() {
	s.t.Helper()
	primary := s.Primary()
	primary.disconnectReplicas()
	await.That(s.t, "the replicas to be cut off", func() bool {
		return all(s.Servers, func(server *Server) bool {
			return server == primary || fieldOf(server.replication(), "master_link_status") == "down"
		})
	})
}

// PermitSentinelUser creates a separate ACL user on the sentinels.
func (s *Sentinels) PermitSentinelUser(name string, rules ...any) {
	s.t.Helper()
	for _, sentinel := range s.sentinels {
		sentinel.must(append([]any{"ACL", "SETUSER", name}, rules...)...)
	}
}

// SentinelClients returns the output of CLIENT LIST for all sentinels.
func (s *Sentinels) SentinelClients() string {
	s.t.Helper()
	var list strings.Builder
	for _, sentinel := range running(s.sentinels) {
		list.WriteString(sentinel.Clients())
	}
	return list.String()
}

// allReplicateFrom reports whether primary is running and all other running servers are its
// replicas.
func (s *Sentinels) allReplicateFrom(primary *Server) bool {
	s.t.Helper()
	return !primary.HasEnded() && all(s.Servers, func(server *Server) bool {
		if server == primary {
			return server.isPrimary()
		}
		info := server.replication()
		addr := net.JoinHostPort(fieldOf(info, "master_host"), fieldOf(info, "master_port"))
		return s.byAddr(addr) == primary && fieldOf(info, "master_link_status") == "up"
	})
}

// byAddr returns the server that the sentinels know by an address.
func (s *Sentinels) byAddr(addr string) *Server {
	if addr == s.front.Addr() {
		return s.Servers[0]
	}
	for _, server := range s.Servers[1:] {
		if server.Addr() == addr {
			return server
		}
	}
	return nil
}

// all reports whether the condition holds for all running servers.
func all(servers []*Server, holds func(*Server) bool) bool {
	return !slices.ContainsFunc(running(servers), func(s *Server) bool { return !holds(s) })
}

func running(servers []*Server) []*Server {
	return slices.DeleteFunc(slices.Clone(servers), (*Server).HasEnded)
}

func (s *Server) isPrimary() bool {
	s.T.Helper()
	return fieldOf(s.replication(), "role") == "master"
}

func (s *Server) replication() string {
	s.T.Helper()
	return fmt.Sprint(s.must("INFO", "replication"))
}

// namedPrimary returns the address of the primary that the sentinel gives to clients.
func (s *Server) namedPrimary() string {
	s.T.Helper()
	named := s.must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName).([]any)
	return fmt.Sprint(named[0], ":", named[1])
}

// reports checks whether each field occurs exactly the given number of times in the sentinel's
// reply to SENTINEL MASTER or SENTINEL REPLICAS.
func (s *Server) reports(subcommand string, times int, fields ...string) bool {
	s.T.Helper()
	reply := fmt.Sprint(s.must("SENTINEL", subcommand, masterName))
	return !slices.ContainsFunc(fields, func(field string) bool { return strings.Count(reply, field+" ") != times })
}
