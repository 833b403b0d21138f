// Package noclock provides an in-memory register that, like etcd and Kubernetes, cannot report the
// age of its records.
package noclock

import (
	"context"
	"time"

	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// Register is an in-memory register without a clock.
type Register struct{ *memstore.Register }

// New returns an empty Register.
func New() Register { return Register{memstore.NewRegister()} }

func withoutClock(e register.Entry) register.Entry {
	e.Age, e.Now = -1, time.Time{}
	return e
}

// Load implements [register.Register].
func (r Register) Load(ctx context.Context, key string, by register.Asker) (register.Entry, error) {
	e, err := r.Register.Load(ctx, key, by)
	return withoutClock(e), err
}

// Swap implements [register.Register].
func (r Register) Swap(ctx context.Context, key string, change register.Change) (register.Entry, bool, error) {
	e, swapped, err := r.Register.Swap(ctx, key, change)
	return withoutClock(e), swapped, err
}

// Watch implements [register.Watcher].
func (r Register) Watch(ctx context.Context, key, id string, notify func(register.Entry)) {
	r.Register.Watch(ctx, key, id, func(e register.Entry) { notify(withoutClock(e)) })
}
