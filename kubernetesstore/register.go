package kubernetesstore

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"time"

	coordination "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"example.com/leaderelection/register"
)

// kubernetes is a register.Register, and its Streamer and Bookkeeper.
type kubernetes struct {
	leases Leases

	mu      sync.Mutex
	first   map[string]sight     // by election: when others' leases were first seen
	refused map[string]time.Time // by call and election: since when Kubernetes refuses it
}

// sight is a lease of another program, and since when this process has seen it renewed so.
type sight struct {
	signature string
	at        time.Time
}

func newKubernetes(leases Leases) *kubernetes {
	return &kubernetes{leases: leases, first: map[string]sight{}, refused: map[string]time.Time{}}
}

// Load is as register.Register says.
func (k *kubernetes) Load(ctx context.Context, key string, _ register.Asker) (register.Entry, error) {
	lease, err := k.get(ctx, key)
	if err != nil {
		return register.Entry{}, err
	}
	entry, _, err := k.entryOf(key, lease)
	return entry, err
}

// get returns nil where there is none. Only the answer tells: a fake clientset gives Leases no version.
func (k *kubernetes) get(ctx context.Context, key string) (*coordination.Lease, error) {
	lease, err := k.leases.Get(ctx, LeaseName(key), meta.GetOptions{})
	if errors.IsNotFound(err) {
		return nil, nil //nolint:nilnil // see above
	}
	return lease, k.explain("get ", key, err)
}

// found is a Lease of ours, and when this process has seen it so. It is the Source of entries.
type found struct {
	lease *coordination.Lease
	at    time.Time
}

// replaced returns the Lease that a change replaces, as it was last seen. If others have written since,
// even beside the record, Kubernetes refuses the Update because of the resourceVersion.
//
// But resourceVersions recur after a backup was restored, and the Lease may be another leader's then. Who has
// followed waits for a TTL before it leads there. So a Lease that was seen longer ago is read first.
func (k *kubernetes) replaced(ctx context.Context, key string, change register.Change) (*coordination.Lease, error) {
	if seen, ok := change.Source.(found); ok && time.Since(seen.at) < change.TTL {
		return seen.lease.DeepCopy(), nil
	}
	return k.get(ctx, key)
}

// Swap is as register.Register says.
func (k *kubernetes) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	lease, err := k.replaced(ctx, key, change)
	if err != nil {
		return register.Entry{}, false, err
	}
	now, last, err := k.entryOf(key, lease)
	if err != nil || now.Version != change.Version {
		return now, false, err
	}
	if change.Leads && now.Foreign != nil && now.Foreign.Holder != change.Holder {
		return now, false, nil // a watch that lags has shown another Lease meanwhile, so this one's time counts anew
	}
	if change.Forgets && change.Keep == 0 && last.Created && k.erase(ctx, lease) {
		now, err := k.Load(ctx, key, register.Asker{})
		return now, true, err
	}
	exists := lease != nil
	if !exists {
		lease = &coordination.Lease{ObjectMeta: meta.ObjectMeta{Name: LeaseName(key)}}
		last.Created = true
	}
	change.Version = rand.Text()
	if err := write(lease, last, change, now.Foreign != nil && !change.Leads); err != nil {
		return register.Entry{}, false, fmt.Errorf("kubernetes: election %q: %w", key, err)
	}
	if exists {
		lease, err = k.leases.Update(ctx, lease, meta.UpdateOptions{})
	} else {
		lease, err = k.leases.Create(ctx, lease, meta.CreateOptions{})
	}
	if errors.IsConflict(err) || errors.IsAlreadyExists(err) || exists && errors.IsNotFound(err) {
		// Somebody was quicker, or the client has sent it twice (F07).
		now, err := k.Load(ctx, key, register.Asker{})
		return now, strings.HasPrefix(now.Version, change.Version), err
	}
	if err := k.explain("write ", key, err); err != nil {
		return register.Entry{}, false, err
	}
	now, _, err = k.entryOf(key, lease)
	return now, err == nil, err
}

// erase reports whether it has deleted the Lease. Else that is only emptied: a role need not permit more.
func (k *kubernetes) erase(ctx context.Context, lease *coordination.Lease) bool {
	leases, can := k.leases.(interface {
		Delete(ctx context.Context, name string, options meta.DeleteOptions) error
	})
	seen := meta.Preconditions{UID: &lease.UID, ResourceVersion: &lease.ResourceVersion}
	return can && leases.Delete(ctx, lease.Name, meta.DeleteOptions{Preconditions: &seen}) == nil
}

// entryOf knows no age, since Kubernetes has no clock that can be asked. lease is nil where there is none.
func (k *kubernetes) entryOf(key string, lease *coordination.Lease) (e register.Entry, last value, err error) {
	source := found{lease, time.Now()}
	if lease == nil {
		lease = new(coordination.Lease)
	}
	if text := lease.Annotations[annotation]; text != "" {
		if err := register.Unmarshal([]byte(text), &last); err != nil {
			return e, last, unreadable(key, err)
		}
	}
	signature := fmt.Sprintf("%s %d %s", valueOf(lease.Spec.RenewTime).UTC().Format(time.RFC3339Nano), valueOf(lease.Spec.LeaseTransitions), valueOf(lease.Spec.HolderIdentity))
	e = register.Entry{Record: last.Record, Version: last.Version + " " + signature, Age: -1}
	if lease.Spec.RenewTime != nil { // else nobody has led, or somebody has deleted the Lease
		e.Memory = register.Forever
	}
	if last.isOf(lease.Spec) {
		e.Source = source
	} else {
		e.Claim, e.Lease = "", 0
		e.Foreign = k.foreign(key, signature, lease.Spec)
	}
	return e, last, nil
}

// foreign returns the lease of another program, for as long as it stands.
func (k *kubernetes) foreign(key, signature string, spec coordination.LeaseSpec) *register.Lock {
	k.mu.Lock()
	defer k.mu.Unlock()
	holder := valueOf(spec.HolderIdentity)
	if holder == "" {
		delete(k.first, key)
		return nil
	}
	if k.first[key].signature != signature {
		k.first[key] = sight{signature, time.Now()}
	}
	left := time.Duration(valueOf(spec.LeaseDurationSeconds))*time.Second - time.Since(k.first[key].at)
	if left <= 0 {
		return nil
	}
	return &register.Lock{Holder: holder, Left: left}
}

func valueOf[T any](field *T) (value T) {
	if field != nil {
		value = *field
	}
	return value
}
