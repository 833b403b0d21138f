//go:build unix

package e2e

import (
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/testkit/must"
)

// splitBrain stores a report of split brain for the election's first term. Both versions must still
// lead and read the history, and the report must survive their terms.
func (p versionPair) splitBrain(t *testing.T, key string) {
	store, err := stores.Location{URL: p.url, TTL: time.Minute}.Open()
	must.Succeed(t, err)
	defer store.Close()
	found, err := store.Inspect(t.Context(), key, 1)
	must.Succeed(t, err)
	first := contract.Lease{Candidate: contract.Candidate{Key: key}, Term: found.Term, Claim: "lost"}
	must.Succeed(t, store.Release(t.Context(), first, contract.End{Reason: contract.ReasonDeposed, Detail: hooks.TwoLeaders}))

	for n := range p.versions {
		instance := p.start(t, n, append([]string{"run", "--key", key, "--ttl", besideTTL}, readLineCommand...)...)
		instance.awaitLog("leading")
		instance.signal(syscall.SIGTERM)
		instance.status()
	}
	for n, program := range p.versions {
		history := p.ask(t, n, "history", "--key", key)
		expectIn(t, history, strconv.FormatInt(first.Term, 10))
		if program == os.Args[0] {
			expectIn(t, history, hooks.TwoLeaders)
		}
	}
}
