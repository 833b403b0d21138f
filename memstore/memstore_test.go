package memstore_test

import (
	"testing"

	"go.uber.org/goleak"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/storecases"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRegister(t *testing.T) {
	memory := memstore.NewRegister()
	open := func(*testing.T) register.Register { return memory }
	storetest.RunRegister(t, open)
	storetest.KeepsUnknownFields(t, open)
	storecases.HoldsLargestRecord(t, open(t))
}

func TestConformance(t *testing.T) {
	memory := memstore.NewRegister()
	storetest.Run(t, func(*testing.T) contract.Store { return register.New(memory) })
}

func TestTryLeadHasOneWinner(t *testing.T) {
	memory := memstore.NewRegister()
	storecases.TryLeadHasOneWinner(t, func() contract.Store { return register.New(memory) })
}

// Goroutines in one process can share a Store.
func TestConformanceOfOneStore(t *testing.T) {
	store := memstore.New()
	storetest.RunInBubble(t, func(*testing.T) contract.Store { return store })
}

func TestStopsGrowing(t *testing.T) {
	t.Parallel()
	storecases.StopsGrowing(t, memstore.NewRegister(), 0)
}
