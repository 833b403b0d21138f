// Package waitreason lets a store explain why a request has not returned. An election reports a
// timeout without waiting for the store call, so the explanation cannot be part of the call's error.
package waitreason

import (
	"context"
	"sync/atomic"
)

// Context is the context of one request. It must not be copied after its first use.
type Context struct {
	context.Context
	explain atomic.Pointer[func(error) error]
}

type key struct{}

// Value implements [context.Context].
func (c *Context) Value(k any) any {
	if k == (key{}) {
		return c
	}
	return c.Context.Value(k)
}

// Explain adds the store's explanation, if there is one, to the error of a timeout.
func (c *Context) Explain(timeout error) error {
	if explain := c.explain.Load(); explain != nil {
		return (*explain)(timeout)
	}
	return timeout
}

// Set sets the function that [Context.Explain] calls, possibly on another goroutine. The function
// must return its argument or wrap it. Set does nothing unless ctx is derived from a [Context].
func Set(ctx context.Context, explain func(timeout error) error) {
	if c, ok := ctx.Value(key{}).(*Context); ok {
		c.explain.Store(&explain)
	}
}
