package fakedb_test

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/fakedb"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

func TestConformance(t *testing.T) {
	for name, db := range map[string]interface {
		register.Register
		Restart(fakedb.Data)
	}{
		"with a clock":    &fakedb.DB{},
		"without a clock": &fakedb.DB{Clockless: true},
		"with a history":  fakedb.NewBookkeeper(),
	} {
		t.Run(name, func(t *testing.T) {
			open := func(*testing.T) contract.Store { return register.New(db) }
			storetest.RunRegister(t, func(*testing.T) register.Register { return db })
			storetest.RunInBubble(t, open)
			storetest.SurvivesLoss(t, open, func(*testing.T, string) { db.Restart(nil) })
		})
	}
}
