//go:build linux || darwin

package scenario

import (
	"cmp"
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/servertest"
)

var (
	howLong   = flag.Duration("for", 15*time.Second, "how long a nemesis lasts")
	givenSeed = flag.Uint64("seed", 0, "of its faults; 0 for a new one")
)

// Faults maps names to server faults. Each function injects a fault and returns a function that
// heals it.
type Faults map[string]func(*rand.Rand) (heal func())

// Nemesis injects random faults in rounds. Each round has one server fault and one or two candidate
// faults. All faults are then healed, and a leader must be elected.
//
// It continues until a leader has lost its term, because faults that have no effect prove nothing.
func (s *Scenario) Nemesis(ofServers Faults) {
	s.T.Helper()
	seed := cmp.Or(*givenSeed, rand.Uint64N(1_000_000))
	dice := rand.New(rand.NewPCG(seed, 0))
	s.T.Logf("again: -args -for %v -seed %d", *howLong, seed)
	longest := time.Duration(0)
	for begun := time.Now(); time.Since(begun) < *howLong || s.terms() < 2; {
		if time.Since(begun) > *howLong+5*time.Minute {
			s.T.Fatal("no fault has cost a leader its term: this shows nothing")
		}
		struck := draw(ofServers, dice)
		heal := append(make([]func(), 0, 3), ofServers[struck](dice))
		for _, victim := range s.victims(dice) {
			time.Sleep(upTo(s.TTL()/2, dice))
			name := draw(ofCandidates, dice)
			struck, heal = struck+", "+name, append(heal, ofCandidates[name](s, victim))
		}
		time.Sleep(upTo(2*s.TTL(), dice))
		for _, h := range heal {
			h()
		}
		healed := checker.Now()
		_, reign := s.Leader()
		without := max(0, reign.First-healed)
		longest = max(longest, without)
		s.T.Logf("%s: a leader %v after all was healed", struck, without.Round(time.Millisecond))
	}
	s.T.Logf("%d terms; at most %v without a leader after all was healed", s.terms(), longest.Round(time.Millisecond))
}

// terms is how many there have been.
func (s *Scenario) terms() int {
	terms := map[int64]bool{}
	for _, reign := range s.History.Reigns(checker.Lead) {
		terms[reign.Term] = true
	}
	return len(terms)
}

// victims are one or two candidates. The first is the leader half of the time, since it has
// something to lose.
func (s *Scenario) victims(dice *rand.Rand) []*Member {
	running := s.Others(nil)
	dice.Shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
	latest, _ := s.History.Latest()
	leads := func(m *Member) bool { return m.Name == latest.Process }
	if i := slices.IndexFunc(running, leads); i > 0 && dice.IntN(2) == 0 {
		running[0], running[i] = running[i], running[0]
	}
	return running[:1+dice.IntN(2)]
}

// ofCandidates are what can happen to a candidate.
var ofCandidates = map[string]func(*Scenario, *Member) (heal func()){
	"kill -9":           replaced((*Member).Kill),
	"SIGTERM":           replaced((*Member).Stop),
	"SIGSTOP":           func(_ *Scenario, m *Member) func() { m.Freeze(); return m.Thaw },
	"black hole":        cut((*servertest.Proxy).BlackHole),
	"answers lost":      cut((*servertest.Proxy).DropAnswers),
	"connections reset": cut((*servertest.Proxy).Cut),
	"slow network": func(s *Scenario, m *Member) func() {
		return cut(func(p *servertest.Proxy) { p.Delay(s.TTL() / 10) })(s, m)
	},
	"very slow network": func(s *Scenario, m *Member) func() {
		return cut(func(p *servertest.Proxy) { p.Delay(s.TTL() * 3 / 2) })(s, m)
	},
}

// replaced ends a candidate's process, and starts another one in its place.
func replaced(end func(*Member)) func(*Scenario, *Member) func() {
	return func(s *Scenario, m *Member) func() {
		end(m)
		return func() {
			s.Await("the exit of "+m.Name, Slack, m.HasEnded)
			s.Settings.TakesOver = !s.Settings.TakesOver // some do and some don't, as in an upgrade
			s.Join(m.Settings.ID)
		}
	}
}

func cut(fault func(*servertest.Proxy)) func(*Scenario, *Member) func() {
	return func(_ *Scenario, m *Member) func() {
		m.Network(fault)
		return func() { m.Network((*servertest.Proxy).Restore) }
	}
}

func draw[Fault any](faults map[string]Fault, dice *rand.Rand) string {
	names := slices.Sorted(maps.Keys(faults))
	return names[dice.IntN(len(names))]
}

func upTo(most time.Duration, dice *rand.Rand) time.Duration {
	return time.Duration(dice.Int64N(int64(most)))
}
