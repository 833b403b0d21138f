package sqltest

import (
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// LosesLeaseInDoubt checks that a paused leader does not resume its term after a restore has erased
// a later term, even if the restore was so long ago that bids need no quarantine any more.
//
// backup takes a backup. It returns a function that restores the backup and connects to the result.
func LosesLeaseInDoubt(first Fixture, backup func() (restore func() Fixture)) {
	first.Helper()
	const brief = 100 * time.Millisecond
	paused := first.Acquire(brief)
	restore := backup()
	later := first.Acquire(brief)
	s := restore()

	// The first bid in any election writes the marker, a row that shows since when the server has
	// lost no data. Quarantines are measured from that moment, so bid in another election and wait
	// until a quarantine would be over.
	s.Key = first.Key + "-other"
	s.Acquire(brief)
	time.Sleep(brief + time.Second)

	renew := func(inDoubt bool) contract.Verdict {
		paused.InDoubt = inDoubt
		state, err := s.Store.Renew(s.Context(), paused)
		must.Succeed(s, err)
		return state.Verdict
	}
	if got := renew(true); got != contract.Lost {
		s.Fatalf("renewal of term %d after term %d was erased: got %v, want lost", paused.Term, later.Term, got)
	}
	renew(false) // simulates a renewal in flight during the suspension, whose reply the leader ignores
	if got := renew(true); got != contract.Lost {
		s.Errorf("renewal of term %d after a delayed renewal: got %v, want lost", paused.Term, got)
	}
}
