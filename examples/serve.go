package examples

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"example.com/leaderelection"
)

// Serve runs server on every instance and work on the leader, until ctx is canceled or one of them
// fails. Close the store's client only after Serve has returned, and exit if it returns an error.
// To keep serving after work has failed, replace the call of Lead with [LeadAndRetry].
//
// The server also runs while the store is unavailable. For it to get traffic then, give it your own
// readiness probe, because the /readyz of package leaderhttp fails until the store has responded.
// For the same reason, create an SQL store's tables in a migration instead of at startup.
func Serve(ctx context.Context, server *http.Server, election *leaderelection.Election, work func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	var leadErr error
	group.Go(func() error {
		leadErr = election.Lead(ctx, work)
		return leadErr
	})
	group.Go(func() error {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	group.Go(func() error {
		<-ctx.Done()
		grace, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := server.Shutdown(grace); err != nil {
			return fmt.Errorf("shutting down the HTTP server: %w", err)
		}
		return nil
	})

	err := group.Wait()
	if errors.Is(err, leadErr) {
		return err
	}
	// Wait returns only the first error. Add the error from Lead, or else a slow request that makes
	// the server's shutdown time out would hide that the work did not stop.
	return errors.Join(err, leadErr)
}
