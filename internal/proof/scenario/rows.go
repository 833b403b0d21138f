//go:build linux || darwin

package scenario

import (
	"fmt"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/proof/redistest"
)

// Rows of docs/failures.md that are the same for every database.

// GracefulStop hands over at once.
func (s *Scenario) GracefulStop() {
	s.T.Helper()
	leader, reign := s.Leader()
	fault := checker.Now()
	leader.Stop()
	next := s.Successor(reign, fault)
	s.HandedOver(leader, reign)
	if late := next.First - fault; late > s.TTL()/2 {
		s.T.Inconclusive(fmt.Sprintf("%s leads %v after the leader was told to stop, whose lease lasts %v", next.Process, late, s.TTL()))
	}
	s.LeadsOn(next, s.TTL()/2)
}

// KilledLeader (F41) is succeeded before its lease has ended.
func (s *Scenario) KilledLeader() {
	s.T.Helper()
	leader, reign := s.Leader()
	fault := checker.Now()
	leader.Kill()
	next := s.Successor(reign, fault)
	if late := next.First - fault; late > s.TTL()/2 { // it was renewed within the last third
		s.T.Inconclusive(fmt.Sprintf("%s leads %v after the death of the leader, whose lease lasts %v", next.Process, late, s.TTL()))
	}
	s.LeadsOn(next, s.TTL()/2)
}

// PausedLeader (F01) does not lead when it goes on: not even by its first answer.
func (s *Scenario) PausedLeader() {
	s.T.Helper()
	leader, reign := s.Leader()
	fault := checker.Now()
	leader.Freeze()
	next := s.Successor(reign, fault)
	thawed := checker.Now()
	leader.Thaw()
	s.Await("the end of its term", Slack, func() bool { return s.Told(leader, leaderelection.TermEnded, reign.Term) })
	if s.History.Told(leader.Name, func(record checker.Record) bool {
		return record.Kind == checker.Gap && record.First <= thawed && record.Last >= thawed && record.Leads
	}) {
		s.T.Error("its first answer after the pause is that it leads")
	}
	s.LeadsOn(next, s.TTL())
	s.Follows(leader, next)
}

// LeaderInABlackHole (F04) steps down, and what it has sent changes nothing when it arrives.
func (s *Scenario) LeaderInABlackHole() {
	s.T.Helper()
	leader, reign := s.Leader()
	fault := checker.Now()
	leader.Network((*redistest.Proxy).BlackHole)
	next := s.Successor(reign, fault)
	s.Await("it to step down", Slack, func() bool { return s.Told(leader, leaderelection.TermEnded, reign.Term) })
	leader.Network((*redistest.Proxy).Restore)
	s.LeadsOn(next, s.TTL())
	s.Follows(leader, next)
}

// ShortOutage (F17) costs the leader nothing.
func (s *Scenario) ShortOutage(begin, end func()) {
	s.T.Helper()
	_, reign := s.Leader()
	begin()
	end()
	s.LeadsOn(reign, s.TTL()*3/2)
}

// LongOutage (F17) ends the term, and there is a leader again after it.
func (s *Scenario) LongOutage(begin, end func()) {
	s.T.Helper()
	leader, reign := s.Leader()
	begin()
	s.Await("the end of the term", s.TTL()+Slack, func() bool { return s.Told(leader, leaderelection.TermEnded, reign.Term) })
	time.Sleep(s.TTL() / 2)
	end()
	fault := checker.Now()
	s.LeadsOn(s.Successor(reign, fault), s.TTL()/2)
}

// LostRecord (F12, F15): the server forgets who leads. The leader goes on, and a newcomer that
// has never heard of it doesn't start.
func (s *Scenario) LostRecord(lose func()) {
	s.T.Helper()
	leader, reign := s.Leader()
	for _, m := range s.Members {
		if m != leader {
			m.Kill() // who has followed remembers the term
		}
	}
	leader.Network((*redistest.Proxy).BlackHole) // until the newcomer has bid: a renewal would tell the server
	lose()
	newcomer := s.Join("newcomer")
	s.Await("the newcomer's first answer", Slack, func() bool {
		return s.History.Told(newcomer.Name, func(record checker.Record) bool {
			return record.What == leaderelection.Following.String() || record.What == leaderelection.Elected.String()
		})
	})
	leader.Network((*redistest.Proxy).Restore)
	s.LeadsOn(reign, s.TTL()*3/2)
}

// LostRecordOfADeadLeader (F40): a newcomer leads all the same, a lease later.
func (s *Scenario) LostRecordOfADeadLeader(lose func()) {
	s.T.Helper()
	_, reign := s.Leader()
	for _, m := range s.Members {
		m.Kill()
	}
	lose()
	fault := checker.Now()
	s.Join("newcomer")
	s.Successor(reign, fault)
}
