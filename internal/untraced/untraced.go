// Package untraced keeps requests to the store out of their caller's trace, which heartbeats would
// otherwise extend forever.
package untraced

import "context"

// Context returns a context that hides the OpenTelemetry span of parent. Other values are kept, since
// a database driver may need them.
func Context(parent context.Context) context.Context { return withoutSpan{parent} }

type withoutSpan struct{ context.Context }

// Value recognizes a span by its IsRecording method, which avoids importing OpenTelemetry.
func (c withoutSpan) Value(key any) any {
	value := c.Context.Value(key)
	if _, isSpan := value.(interface{ IsRecording() bool }); isSpan {
		return nil
	}
	return value
}
