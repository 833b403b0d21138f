package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// requestTimeout returns the time limit for each request of a command that sends many requests. It
// ignores the default of --timeout, which can be long enough to wait for a leader to stop or for
// candidates to expire, and so would delay the report of an unavailable store. An explicit
// --timeout can raise the limit but not lower it, because requests that time out could leave a
// group of shards half paused.
func (a *adminFlags) requestTimeout(cmd *cobra.Command) time.Duration {
	if cmd.Flags().Changed("timeout") {
		return max(a.timeout, stores.Timeout)
	}
	return stores.Timeout
}

// open opens the store. With an explicit --timeout, the store that open returns repeats a request
// that its client has timed out, until the request's context expires.
func (a *adminFlags) open(cmd *cobra.Command) (_ contract.Store, closeStore func(), _ error) {
	if !cmd.Flags().Changed("timeout") {
		store, err := a.location.Open()
		return store, store.Close, err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), a.timeout)
	defer cancel()
	// Opening the store can time out too, because etcd's client logs in when it is created.
	store, err := retryTimeouts(ctx, a.location.Open)
	if stores.KindOf(err) == errkind.Timeout {
		err = stores.ExplainWithin(a.requestTimeout(cmd), stores.Unexplained(err))
	}
	return retryingStore{store}, store.Close, err
}

// retryingStore repeats a request if the store's client times out before the request's context
// expires. Raising the client's own timeouts is not an option, because they must be short for the
// client to find a new primary. Admin requests are safe to repeat; the stores' clients already
// resend them in some cases.
type retryingStore struct{ stores.Store }

func (s retryingStore) Inspect(ctx context.Context, key string, terms int) (contract.Inspection, error) {
	return retryTimeouts(ctx, func() (contract.Inspection, error) { return s.Store.Inspect(ctx, key, terms) })
}

func (s retryingStore) Read(ctx context.Context, candidate contract.Candidate) (contract.State, error) {
	return retryTimeouts(ctx, func() (contract.State, error) { return s.Store.Read(ctx, candidate) })
}

func (s retryingStore) Administer(ctx context.Context, key string, request contract.AdminRequest) (contract.State, error) {
	return retryTimeouts(ctx, func() (contract.State, error) { return s.Store.Administer(ctx, key, request) })
}

// retryTimeouts calls request until its result is not a timeout, or ctx is canceled.
func retryTimeouts[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for {
		result, err := request()
		if err == nil || stores.KindOf(err) != errkind.Timeout {
			return result, err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return result, err
		}
	}
}
