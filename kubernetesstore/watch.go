package kubernetesstore

import (
	"context"
	"fmt"

	coordination "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"example.com/leaderelection/register"
)

// Stream is as register.Streamer says. Of a vacancy all are told.
func (k *kubernetes) Stream(ctx context.Context, key, id string, begun func(), saw func(register.Entry)) error {
	changes, err := k.leases.Watch(ctx, meta.ListOptions{FieldSelector: "metadata.name=" + LeaseName(key)})
	if err != nil {
		return fmt.Errorf("kubernetes: watching the Lease: %w", err)
	}
	defer changes.Stop()
	defer context.AfterFunc(ctx, changes.Stop)() // which a fake clientset doesn't do
	begun()
	holder := ""
	for event := range changes.ResultChan() {
		lease, ok := event.Object.(*coordination.Lease)
		switch {
		case !ok:
			return errors.FromObject(event.Object)
		case event.Type == watch.Deleted:
			saw(register.Entry{})
			continue
		}
		entry, last, err := k.entryOf(key, lease)
		before := holder
		holder = valueOf(lease.Spec.HolderIdentity)
		if err == nil && (last.isOf(lease.Spec) && (last.Concerns(id) || last.Dates(id)) || !last.isOf(lease.Spec) && holder != before) {
			saw(entry)
		}
	}
	return nil // Kubernetes ends every watch after a while
}

// Hears can't tell.
func (k *kubernetes) Hears(context.Context, string, string) (bool, error) { return true, nil }
