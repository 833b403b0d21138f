//go:build linux || darwin

package kubernetesstore

import (
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	client "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestKeepsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	onEachServer(t, func(t *testing.T, server client.LeasesGetter) {
		leases := server.Leases(namespace)
		all := func() []coordination.Lease {
			list, err := leases.List(t.Context(), meta.ListOptions{})
			must.Succeed(t, err)
			return list.Items
		}
		age := func(by time.Duration) {
			for _, lease := range all() {
				lease.Annotations[annotation] = storecases.Older(lease.Annotations[annotation], by)
				lease.Spec.RenewTime = &meta.MicroTime{Time: lease.Spec.RenewTime.Add(-by)}
				_, err := leases.Update(t.Context(), &lease, meta.UpdateOptions{})
				must.Succeed(t, err)
			}
		}
		names := func() (found []string) {
			for _, lease := range all() {
				found = append(found, lease.Name)
			}
			return found
		}
		storecases.KeepsWhatIsNeeded(t, storecases.AgingDatabase{Register: newKubernetes(leases), Age: age, Names: names})
	})
}
