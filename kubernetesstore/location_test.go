//go:build linux || darwin

package kubernetesstore

import (
	"testing"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestLocationIdentifiesTheLease(t *testing.T) {
	onEachServer(t, func(t *testing.T, api client.LeasesGetter) {
		leases := api.Leases(namespace)
		named := meta.ObjectMeta{Name: "reports", Namespace: namespace, UID: "which-a-real-server-replaces"}
		lease, err := leases.Create(t.Context(), &coordination.Lease{ObjectMeta: named}, meta.CreateOptions{})
		must.Succeed(t, err)
		at := storecases.SameLocation(t, New(leases), New(leases), "reports")
		if want := (contract.Location{Server: string(lease.UID), Database: namespace}); at != want {
			t.Errorf("got location %+v, want %+v", at, want)
		}
	})
}
