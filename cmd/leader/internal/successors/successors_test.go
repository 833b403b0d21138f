package successors

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestAmongOmitsWhatAStepDownRejectsAndChangesNothing(t *testing.T) {
	store := memstore.New()
	leader := contract.Candidate{Key: "nightly", ID: "leader", TTL: time.Hour}
	_, err := store.Acquire(t.Context(), contract.Bid{Candidate: leader, Claim: "claim"})
	must.Succeed(t, err)
	store.Watch(t.Context(), "nightly", "b")
	store.Watch(t.Context(), "nightly", "c")
	ids := []string{"c", "killed", "b"}

	if got, want := Among(t.Context(), store, "nightly", ids), []string{"c", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	state, err := store.Read(t.Context(), leader)
	if err != nil || state.StepDown != nil {
		t.Errorf("got the step-down request %+v and error %v, want neither", state.StepDown, err)
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if got := Among(canceled, store, "nightly", ids); !slices.Equal(got, ids) {
		t.Errorf("without a response: got %q, want all of %q", got, ids)
	}
}
