//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/sqltest"
	"example.com/leaderelection/postgresstore"
)

func TestWithoutWakeUpsACandidateCanBeNamedUntilItStops(t *testing.T) {
	t.Parallel()
	s := inOwnDatabase(t)
	s.Take(time.Hour)
	store := postgresstore.New(s.DB)
	watching, stop := context.WithCancel(t.Context())
	defer stop()
	store.Watch(watching, s.Key, "heir")
	_, err := store.Acquire(t.Context(), contract.Bid{Candidate: contract.Candidate{Key: s.Key, ID: "heir", TTL: sqltest.TTL, Retry: time.Hour}, Claim: "claim"})
	must.Succeed(t, err)
	names := func(id string) error {
		_, err := store.Steer(t.Context(), s.Key, contract.Order{To: id})
		return err
	}
	must.Succeed(t, names("heir"))
	must.Be(t, names("nobody"), contract.ErrNotCandidate)
	stop()
	await.That(t, "that it has left", func() bool { return errors.Is(names("heir"), contract.ErrNotCandidate) })
}
