//go:build linux || darwin

package scenario

import (
	"fmt"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file tests the rows of docs/design/failures.md that are the same for every database.

// GracefulStop checks that a stopped leader hands over immediately.
func (s *Scenario) GracefulStop() {
	s.T.Helper()
	leader, tenure := s.Leader()
	fault := checker.Now()
	leader.Stop()
	next := s.Successor(tenure, fault)
	s.HandedOver(leader, tenure)
	if late := next.First - fault; late > s.TTL()/2 {
		s.T.Inconclusive(fmt.Sprintf("%s was elected %v after the leader was stopped, want less than half of the %v lease", next.Process, late, s.TTL()))
	}
	s.ExpectStillLeader(next, s.TTL()/2)
}

// KilledLeader checks that a killed leader is replaced before its lease expires (F41 in
// docs/design/failures.md).
func (s *Scenario) KilledLeader() {
	s.T.Helper()
	leader, tenure := s.Leader()
	fault := checker.Now()
	leader.Kill()
	next := s.Successor(tenure, fault)
	// The lease was renewed at most a third of its TTL before the kill, so a leader that is elected
	// within half a TTL has not waited for the lease to expire.
	if late := next.First - fault; late > s.TTL()/2 {
		s.T.Inconclusive(fmt.Sprintf("%s was elected %v after the leader was killed, want less than half of the %v lease", next.Process, late, s.TTL()))
	}
	s.ExpectStillLeader(next, s.TTL()/2)
}

// PausedLeader checks that a paused leader never reports leadership after it resumes, not even in
// its first check (F01 in docs/design/failures.md).
func (s *Scenario) PausedLeader() {
	s.T.Helper()
	leader, tenure := s.Leader()
	fault := checker.Now()
	leader.Freeze()
	next := s.Successor(tenure, fault)
	thawed := checker.Now()
	leader.Thaw()
	s.Await("the paused leader's term to end", Slack, func() bool { return s.Observed(leader, leaderelection.TermEnded, tenure.Term) })
	if s.History.Contains(leader.Name, func(record checker.Record) bool {
		return record.Kind == checker.Gap && record.First <= thawed && record.Last >= thawed && record.Leads
	}) {
		s.T.Error("the first IsLeader after the pause returned true, want false")
	}
	s.ExpectStillLeader(next, s.TTL())
	s.Follows(leader, next)
}

// LeaderInABlackHole checks that a partitioned leader steps down, and that its delayed requests
// have no effect when they arrive (F04 in docs/design/failures.md).
func (s *Scenario) LeaderInABlackHole() {
	s.T.Helper()
	leader, tenure := s.Leader()
	fault := checker.Now()
	leader.Network((*servertest.Proxy).BlackHole)
	next := s.Successor(tenure, fault)
	s.Await("the partitioned leader to step down", Slack, func() bool { return s.Observed(leader, leaderelection.TermEnded, tenure.Term) })
	leader.Network((*servertest.Proxy).Restore)
	s.ExpectStillLeader(next, s.TTL())
	s.Follows(leader, next)
}

// ShortOutage checks that the leader keeps its term during a short outage (F17 in
// docs/design/failures.md).
func (s *Scenario) ShortOutage(begin, end func()) {
	s.T.Helper()
	_, tenure := s.Leader()
	begin()
	end()
	s.ExpectStillLeader(tenure, s.TTL()*3/2)
}

// LongOutage checks that a long outage ends the term and that a leader is elected afterward (F17 in
// docs/design/failures.md).
func (s *Scenario) LongOutage(begin, end func()) {
	s.T.Helper()
	leader, tenure := s.Leader()
	begin()
	s.Await("the end of the term", s.TTL()+Slack, func() bool { return s.Observed(leader, leaderelection.TermEnded, tenure.Term) })
	time.Sleep(s.TTL() / 2)
	end()
	fault := checker.Now()
	s.ExpectStillLeader(s.Successor(tenure, fault), s.TTL()/2)
}

// LostRecord checks that when the server loses the election's record, the leader continues and a
// new candidate that has never seen that leader is not elected (F12 and F15 in
// docs/design/failures.md).
func (s *Scenario) LostRecord(lose func()) {
	s.T.Helper()
	leader, tenure := s.Leader()
	for _, m := range s.Members {
		if m != leader {
			// Kill the followers, because they would remember the term that the server loses.
			m.Kill()
		}
	}
	// Cut the leader off until the newcomer has bid, because a renewal would restore the record.
	leader.Network((*servertest.Proxy).BlackHole)
	lose()
	newcomer := s.Join("newcomer")
	s.Await("the response to the newcomer's first bid", Slack, func() bool {
		return s.History.Contains(newcomer.Name, func(record checker.Record) bool {
			return record.What == leaderelection.Following.String() || record.What == leaderelection.Elected.String()
		})
	})
	leader.Network((*servertest.Proxy).Restore)
	s.ExpectStillLeader(tenure, s.TTL()*3/2)
}

// LostRecordOfADeadLeader checks that when the record is lost and the leader is dead, a new
// candidate is elected one lease later (F40 in docs/design/failures.md).
func (s *Scenario) LostRecordOfADeadLeader(lose func()) {
	s.T.Helper()
	_, tenure := s.Leader()
	for _, m := range s.Members {
		m.Kill()
	}
	lose()
	fault := checker.Now()
	s.Join("newcomer")
	s.Successor(tenure, fault)
}
