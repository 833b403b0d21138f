package redisregister

import (
	"context"
	"time"
)

// Server adapts a Redis client library for use by a [Register]. It is the only part that differs
// between redisstore and rueidisstore. Implementations must be safe for concurrent use.
type Server interface {
	// Check returns an error if the client is one that can never work, such as a nil client.
	Check() error

	// Eval executes a script on the primary that owns the keys. It returns either a connection
	// error or a Redis error, whose message must start with the text that Redis sent. It may reject
	// a call that is not urgent with contract.ErrStoreStalled.
	Eval(ctx context.Context, e Eval) (reply any, err error)

	// EvalAndWait is like Eval, but follows the script with WAIT and also returns the number of
	// replicas that acknowledged in time. Both commands must use the same connection, because WAIT
	// applies only to the writes made on that connection. An error from WAIT is prefixed with
	// "WAIT: ".
	EvalAndWait(ctx context.Context, e Eval) (reply any, acknowledged int64, err error)

	// Get returns the value of a key. It is used for reads that do not go through a script.
	Get(ctx context.Context, key string) ([]byte, error)

	// Subscribe opens a subscription that initially has no channels. It calls deliver for each
	// message, from a single goroutine. It may deliver errors from another one.
	Subscribe(deliver func(Message)) Subscription
}

// Eval describes one execution of a script.
type Eval struct {
	ByHash bool   // use EVALSHA instead of EVAL
	Script string // the script's hash if ByHash is set, otherwise its source
	Keys   []string
	Args   []string
	Urgent bool // a leader's lease depends on the call, so it must not queue behind others

	// Replicas and WaitTimeout are the number of replicas that EvalAndWait waits for and the timeout
	// of that wait. Neither is zero in a call to EvalAndWait.
	Replicas    int
	WaitTimeout time.Duration
}

// Subscription receives messages from channels over one connection. The Register replaces it when
// that connection breaks. Its methods are called from a single goroutine.
type Subscription interface {
	Subscribe(channels ...string)
	Unsubscribe(channels ...string)
	Broken() <-chan struct{} // closed if the connection breaks or cannot be opened
	Close()                  // delivery stops shortly after Close returns
}

// Message is a Pub/Sub message, a confirmation or an error received by a [Subscription].
type Message struct {
	Channel    string
	Subscribed bool // Redis confirmed the subscription to Channel; Payload is empty
	Payload    string
	Err        error // a command of the subscription failed; the other fields are empty
}
