//go:build linux || darwin

package kubernetesstore

import (
	"encoding/json"
	"testing"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"example.com/leaderelection/internal/testkit/formats"
	"example.com/leaderelection/internal/testkit/must"
)

func TestStoredFormats(t *testing.T) {
	t.Parallel()
	formats.Election(t, "lease.json", func(t *testing.T) formats.Server {
		leases := newFakeAPI(t)
		save := func() []byte {
			lease, err := leases.Get(t.Context(), LeaseName("nightly"), meta.GetOptions{})
			must.Succeed(t, err)
			text, err := json.Marshal(lease)
			must.Succeed(t, err)
			return formats.Indented(text)
		}
		load := func(text []byte) {
			lease := new(coordination.Lease)
			must.Succeed(t, json.Unmarshal(text, lease))
			formats.Rewrite(t, []byte(lease.Annotations[annotation]), new(value))
			_, err := leases.Create(t.Context(), lease, meta.CreateOptions{})
			must.Succeed(t, err)
		}
		return formats.Server{Store: New(leases), Save: save, Load: load}
	})
}
