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
	nemesisDuration = flag.Duration("for", 15*time.Second, "how long to inject random faults")
	givenSeed       = flag.Uint64("seed", 0, "seed of the random faults; 0 picks a new one")
)

// Faults maps names to server faults. Each function injects a fault and returns a function that
// heals it.
type Faults map[string]func(*rand.Rand) (heal func())

// Nemesis injects random faults in rounds. Each round has one server fault and one or two candidate
// faults. All faults are then healed, and a leader must be elected.
//
// It continues until a leader has lost its term, because faults that have no effect prove nothing.
func (s *Scenario) Nemesis(serverFaults Faults) {
	s.T.Helper()
	seed := cmp.Or(*givenSeed, rand.Uint64N(1_000_000))
	rng := rand.New(rand.NewPCG(seed, 0))
	s.T.Logf("to reproduce: -args -for %v -seed %d", *nemesisDuration, seed)
	longest := time.Duration(0)
	for start := time.Now(); time.Since(start) < *nemesisDuration || s.terms() < 2; {
		if time.Since(start) > *nemesisDuration+5*time.Minute {
			s.T.Fatal("no fault ended a term, so this run proves nothing")
		}
		injected := draw(serverFaults, rng)
		heal := append(make([]func(), 0, 3), serverFaults[injected](rng))
		for _, victim := range s.victims(rng) {
			time.Sleep(upTo(s.TTL()/2, rng))
			name := draw(candidateFaults, rng)
			injected, heal = injected+", "+name, append(heal, candidateFaults[name](s, victim))
		}
		time.Sleep(upTo(2*s.TTL(), rng))
		for _, h := range heal {
			h()
		}
		healed := checker.Now()
		_, tenure := s.Leader()
		leaderless := max(0, tenure.First-healed)
		longest = max(longest, leaderless)
		s.T.Logf("%s: a leader was elected %v after the faults were healed", injected, leaderless.Round(time.Millisecond))
	}
	s.T.Logf("%d terms; at most %v without a leader after the faults were healed", s.terms(), longest.Round(time.Millisecond))
}

// terms returns the number of terms so far.
func (s *Scenario) terms() int {
	terms := map[int64]bool{}
	for _, tenure := range s.History.Tenures(checker.Lead) {
		terms[tenure.Term] = true
	}
	return len(terms)
}

// victims picks one or two candidates. At least half of the time the first one is the leader,
// because faults matter most there.
func (s *Scenario) victims(rng *rand.Rand) []*Member {
	running := s.Others(nil)
	rng.Shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
	latest, _ := s.History.Latest()
	leads := func(m *Member) bool { return m.Name == latest.Process }
	if i := slices.IndexFunc(running, leads); i > 0 && rng.IntN(2) == 0 {
		running[0], running[i] = running[i], running[0]
	}
	return running[:1+rng.IntN(2)]
}

// candidateFaults are the faults that can hit a candidate.
var candidateFaults = map[string]func(*Scenario, *Member) (heal func()){
	"kill -9":           replaced((*Member).Kill),
	"SIGTERM":           replaced((*Member).Stop),
	"SIGSTOP":           func(_ *Scenario, m *Member) func() { m.Freeze(); return m.Thaw },
	"black hole":        cut((*servertest.Proxy).BlackHole),
	"responses dropped": cut((*servertest.Proxy).DropResponses),
	"connections reset": cut((*servertest.Proxy).Cut),
	"slow network": func(s *Scenario, m *Member) func() {
		return cut(func(p *servertest.Proxy) { p.Delay(s.TTL() / 10) })(s, m)
	},
	"very slow network": func(s *Scenario, m *Member) func() {
		return cut(func(p *servertest.Proxy) { p.Delay(s.TTL() * 3 / 2) })(s, m)
	},
}

// replaced returns a fault that stops a candidate's process and is healed by starting a new one.
func replaced(end func(*Member)) func(*Scenario, *Member) func() {
	return func(s *Scenario, m *Member) func() {
		end(m)
		return func() {
			s.Await("the exit of "+m.Name, Slack, m.HasEnded)
			// Mix candidates with and without the option WithCrashTakeover, as during an upgrade.
			s.Settings.TakesOver = !s.Settings.TakesOver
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

func draw[Fault any](faults map[string]Fault, rng *rand.Rand) string {
	names := slices.Sorted(maps.Keys(faults))
	return names[rng.IntN(len(names))]
}

func upTo(most time.Duration, rng *rand.Rand) time.Duration {
	return time.Duration(rng.Int64N(int64(most)))
}
