//go:build linux || darwin

// Package scenario runs elections among real processes on any store.
//
// The processes are managed by internal/checker. Each is a copy of the test binary, whose TestMain
// must first call [RunIfCandidate]. Every test ends with internal/checker verifying that leaders and their
// work never overlap and that terms increase.
package scenario

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/servertest"
)

// Slack is the extra time that a busy machine is allowed beyond the guaranteed bounds.
const Slack = 60 * time.Second

// Scenario is an election and its candidate processes.
type Scenario struct {
	T        Attempt
	Servers  []string         // the addresses that new members connect to
	Settings checker.Settings // the settings of new members
	History  checker.History
	Members  []*Member

	// Program returns the binary for the candidate with the given ID, such as the test binary of an
	// earlier release. The binary must act as a candidate, as [RunIfCandidate] does. If Program is
	// nil, candidates run this test binary.
	Program func(id string) string
}

// Member is a candidate process with its own network proxies.
type Member struct {
	*checker.Process
	links []*servertest.Proxy
}

// RunIfCandidate runs this process as a candidate and exits, if the process was started as one. connect
// receives the election's name and the server addresses, and returns a store for them.
func RunIfCandidate(connect func(name string, servers []string) (contract.Store, error)) {
	RunIfRacer(connect)
	checker.RunIfCandidate(func(settings checker.Settings) error {
		store, err := connect(settings.Key, strings.Split(settings.URL, ","))
		if err != nil {
			return err
		}
		return checker.RunIn(store, settings)
	})
}

// Settings returns settings for the named election, with the default timings scaled to ttl.
func Settings(name string, ttl time.Duration) checker.Settings {
	return checker.Settings{
		Key: name, TTL: ttl, Heartbeat: ttl * 3 / 10, Retry: ttl / 5,
		Pace: min(ttl/5000, 500*time.Microsecond), TidyUp: 20 * time.Millisecond, TakesOver: true,
	}
}

// Start starts an election with three candidates.
func Start(t Attempt, settings checker.Settings, servers ...string) *Scenario {
	t.Helper()
	s := StartEmpty(t, settings, servers...)
	for _, id := range []string{"a", "b", "c"} {
		s.Join(id)
	}
	return s
}

// StartEmpty starts an election without candidates. When the test ends, the history of all
// candidates that joined is verified.
func StartEmpty(t Attempt, settings checker.Settings, servers ...string) *Scenario {
	s := &Scenario{T: t, Servers: servers, Settings: t.scaleTimings(settings)}
	t.Cleanup(s.verify)
	return s
}

// verify kills all processes and checks their history for safety violations.
func (s *Scenario) verify() {
	for _, m := range s.Members {
		m.Kill()
	}
	for _, violation := range checker.Judge(&s.History) {
		s.T.Errorf("guarantee violated: %v", violation)
	}
	for _, m := range s.Members {
		for _, bye := range s.History.Records(m.Name, checker.Bye) {
			if bye.Err != "" {
				s.T.Errorf("%s exited with an error: %s", m.Name, bye.Err)
			}
		}
		if s.T.Failed() {
			s.T.Logf("%s logged:\n%s", m.Name, m.Log())
		}
	}
	if s.T.Failed() {
		for _, tenure := range s.History.Tenures(checker.Lead) {
			s.T.Logf("%s led in term %d from %v to %v", tenure.Process, tenure.Term, tenure.First, tenure.Last)
		}
	}
}

// TTL returns the scenario's lease duration.
func (s *Scenario) TTL() time.Duration { return s.Settings.TTL }

// bound returns the guaranteed upper bound on the time until a new leader is elected.
func (s *Scenario) bound() time.Duration { return s.Settings.TTL + s.Settings.Retry }

// Join starts a new candidate with no prior state, and waits until it has joined the election.
func (s *Scenario) Join(id string) *Member {
	s.T.Helper()
	m, addresses := &Member{}, make([]string, 0, len(s.Servers))
	for _, server := range s.Servers {
		link := servertest.NewProxy(s.T, server)
		m.links, addresses = append(m.links, link), append(addresses, link.Addr())
	}
	settings := s.Settings
	settings.ID, settings.URL = id, strings.Join(addresses, ",")
	program := os.Args[0]
	if s.Program != nil {
		program = s.Program(id)
	}
	var err error
	m.Process, err = checker.Start(fmt.Sprintf("%s#%d", id, len(s.Members)+1), []string{program}, settings, &s.History)
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(m.Kill) // before its proxies close, because another test may reuse their ports immediately
	s.Members = append(s.Members, m)
	s.Await(m.Name+" to join the election", Slack, func() bool { return len(s.History.Records(m.Name, checker.Hello)) > 0 })
	return m
}

// Network applies a fault to all of the member's traffic.
func (m *Member) Network(fault func(*servertest.Proxy)) {
	for _, link := range m.links {
		fault(link)
	}
}

// Others returns the running members other than the given one.
func (s *Scenario) Others(than *Member) []*Member {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m *Member) bool { return m == than || m.HasEnded() })
}

// Await waits until the condition holds; it fails the test after limit.
func (s *Scenario) Await(what string, limit time.Duration, condition func() bool) {
	s.T.Helper()
	if !within(limit, condition) {
		s.T.Fatalf("timed out after %v waiting for %s", limit, what)
	}
}

func within(limit time.Duration, condition func() bool) bool {
	for start := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > limit {
			return false
		}
	}
	return true
}

// Leader waits until there is a leader and all running members know it.
func (s *Scenario) Leader() (leader *Member, tenure checker.Tenure) {
	s.T.Helper()
	s.Await("a leader that all members know", 2*s.TTL()+Slack, func() bool {
		latest, ok := s.History.Latest()
		if !ok || checker.Now()-latest.Last > 100*time.Millisecond {
			return false
		}
		leader, tenure = nil, latest
		for _, m := range s.Members {
			if m.Name == latest.Process {
				leader = m
			} else if !m.HasEnded() && !s.Observed(m, leaderelection.Following, latest.Term) {
				return false
			}
		}
		return leader != nil
	})
	return leader, tenure
}

// Observed reports whether the member's Observer received an event of the given kind and term.
func (s *Scenario) Observed(m *Member, what leaderelection.EventKind, term int64) bool {
	return s.History.Contains(m.Name, func(record checker.Record) bool {
		return record.What == what.String() && record.Term == term
	})
}

// Successor waits for the tenure that follows old, and fails the test if no leader is elected in
// time. A tenure is an uninterrupted period in which one process believed that it was the leader.
// The argument fault is the time of the fault, from checker.Now, and is used only for the log.
func (s *Scenario) Successor(old checker.Tenure, fault time.Duration) (next checker.Tenure) {
	s.T.Helper()
	s.Await("a new leader", s.bound()+Slack, func() bool {
		var ok bool
		next, ok = s.History.Latest()
		return ok && next.First > old.First
	})
	s.T.Logf("%s succeeded %s %v after the fault (guaranteed: %v)", next.Process, old.Process, (next.First - fault).Round(10*time.Microsecond), s.bound())
	return next
}

// Follows waits until m follows the leader of tenure.
func (s *Scenario) Follows(m *Member, tenure checker.Tenure) {
	s.T.Helper()
	s.Await(m.Name+" to follow", Slack, func() bool {
		following := s.Observed(m, leaderelection.Following, tenure.Term)
		if !following {
			s.latest(tenure) // if the tenure is over, m may never observe it
		}
		return following
	})
}

// HandedOver waits for a leader that was asked to stop to exit, and checks that it released its
// lease.
func (s *Scenario) HandedOver(leader *Member, tenure checker.Tenure) {
	s.T.Helper()
	s.Await("the leader to exit", Slack, leader.HasEnded) // so that all its events are recorded
	if !s.Observed(leader, leaderelection.Released, tenure.Term) {
		s.SkipIfStalled(tenure)
		s.T.Fatal("the lease was not released")
	}
}

// ExpectStillLeader checks that the tenure continues for span.
func (s *Scenario) ExpectStillLeader(tenure checker.Tenure, span time.Duration) {
	s.T.Helper()
	until := checker.Now() + span
	s.Await(tenure.Process+" to remain the leader", span+Slack, func() bool {
		return s.latest(tenure).Last >= until
	})
}

// latest returns the current state of tenure. It ends the test if another tenure has started since.
func (s *Scenario) latest(tenure checker.Tenure) checker.Tenure {
	s.T.Helper()
	latest, _ := s.History.Latest()
	if latest.First != tenure.First {
		s.SkipIfStalled(tenure)
		s.T.Fatalf("the leader is %s in term %d, want %s to continue in term %d", latest.Process, latest.Term, tenure.Process, tenure.Term)
	}
	return latest
}
