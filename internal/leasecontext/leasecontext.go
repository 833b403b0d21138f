// Package leasecontext implements leaderelection.LeaseContext for elections and their fake.
package leasecontext

import "context"

// lease is a context without values, which is canceled when the work of a term can no longer rely on
// its lease.
type lease struct {
	context.Context
	check func() // cancels the context if the lease deadline has passed
}

// Err checks the deadline first, because the timer that cancels l is late after a process pause.
func (l *lease) Err() error {
	if l.Context.Err() == nil {
		l.check()
	}
	return l.Context.Err()
}

type key struct{}

// Attach returns a copy of ctx for use with [From], and a function that cancels the results of From.
// Their Err methods first call check, which may call that function.
func Attach(ctx context.Context, check func()) (context.Context, context.CancelCauseFunc) {
	held, cancel := context.WithCancelCause(context.Background())
	return context.WithValue(ctx, key{}, &lease{Context: held, check: check}), cancel
}

// From returns a context that has the values of ctx, and follows the lease that was attached last. It
// returns ctx itself if no lease is attached.
func From(ctx context.Context) context.Context {
	l, ok := ctx.Value(key{}).(*lease)
	if !ok {
		return ctx
	}
	return &withValues{lease: l, values: context.WithoutCancel(ctx)}
}

// withValues adds the values of another context to a lease.
type withValues struct {
	*lease
	values context.Context
}

// Value falls back to the lease, whose only value is private to package context. With that value,
// context.Cause finds the cause, and a derived context needs no goroutine.
func (c *withValues) Value(key any) any {
	if value := c.values.Value(key); value != nil {
		return value
	}
	return c.lease.Value(key)
}
