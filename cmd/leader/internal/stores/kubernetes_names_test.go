package stores

import (
	"cmp"
	"context"
	"slices"
	"testing"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"example.com/leaderelection/kubernetesstore"
)

// listedLeases is a namespace whose Leases can only be listed.
type listedLeases struct {
	kubernetesstore.Leases
	records map[string]string // by election
}

func (l listedLeases) List(context.Context, meta.ListOptions) (*coordination.LeaseList, error) {
	var list coordination.LeaseList
	for election, record := range l.records {
		list.Items = append(list.Items, coordination.Lease{ObjectMeta: meta.ObjectMeta{
			Name:        kubernetesstore.LeaseName(election),
			Annotations: map[string]string{recordAnnotation: record},
		}})
	}
	return &list, nil
}

func TestKubernetesListsShardsUnderTheirOwnNames(t *testing.T) {
	t.Parallel()
	leases := listedLeases{records: map[string]string{
		"client-go":   "",
		"damaged":     "{",
		"new":         `{"Holder":"a","Sharded":{"Shards":2}}`,
		"new/1":       `{"Holder":"a"}`,
		"team:job":    `{"Holder":"a"}`,
		"team:mail":   `{"Holder":"a","Sharded":{"Shards":2}}`,
		"team:mail/0": `{"Holder":"a","Sharded":{"Of":"team:mail","Shards":2}}`,
		"team:mail/7": `{"Holder":"a","Sharded":{"Of":"team:mail","Shards":2000000000}}`,
	}}
	library := kubernetesstore.New(leases)
	store := Store{Listable: Kubernetes{library, leases}}
	want := []string{"damaged", "new", "new/1", kubernetesstore.LeaseName("team:job"), "team:mail", "team:mail/0", "team:mail/7"}
	if got, err := store.Elections(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
	slices.SortFunc(want, func(a, b string) int { return cmp.Compare(kubernetesstore.LeaseName(a), kubernetesstore.LeaseName(b)) })
	if got, err := library.Elections(t.Context()); err != nil || !slices.EqualFunc(got, want, store.IsSameElection) {
		t.Errorf("the library lists %q with error %v, want the Leases of %q", got, err, want)
	}
}
