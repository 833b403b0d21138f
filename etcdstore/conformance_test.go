package etcdstore

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/servertest"
	"example.com/leaderelection/register"
	"example.com/leaderelection/storetest"
)

func TestConformance(t *testing.T) {
	client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
	newRegister := func(*testing.T) register.Register { return &etcd{client: client} }
	storetest.RunRegister(t, newRegister)
	storetest.KeepsUnknownFields(t, newRegister)
	open := func(*testing.T) contract.Store { return New(client) }
	storetest.Run(t, open)
	storetest.SurvivesLoss(t, open, func(t *testing.T, key string) {
		_, err := client.Delete(t.Context(), recordOf(key))
		must.Succeed(t, err)
	})
}
