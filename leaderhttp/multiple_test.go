package leaderhttp_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leaderhttp"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/sharding"
)

func observedBy(handler *leaderhttp.Handler) []leaderelection.Option {
	return []leaderelection.Option{leaderelection.WithObserver(handler), leaderelection.WithLogger(slog.New(slog.DiscardHandler))}
}

// expectStable polls path for longer than a heartbeat, so that each election sends the latest event
// at some point.
func expectStable(t *testing.T, handler http.Handler, path string, want int, warns bool) {
	t.Helper()
	time.Sleep(time.Minute)
	for range 50 {
		time.Sleep(100 * time.Millisecond)
		if status, body := get(handler, path); status != want || strings.Contains(body, "use a separate Handler") != warns {
			t.Fatalf("%s: got %d %s; want %d, with a warning: %t", path, status, body, want, warns)
		}
	}
}

func TestHandlerSharedByTwoElectionsWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, both := memstore.New(), leaderhttp.New()
		join := func(name string, handler *leaderhttp.Handler) *leaderelection.Election {
			election, err := leaderelection.New(store, leaderelection.NewConfig(name), observedBy(handler)...)
			must.Succeed(t, err)
			go func() { _ = election.Start(t.Context()) }()
			synctest.Wait()
			return election
		}
		reportsLeader, mailsLeader := join("reports", leaderhttp.New()), join("mails", leaderhttp.New())
		reports, _ := join("reports", both), join("mails", both)
		expectStable(t, both, "/leader", http.StatusServiceUnavailable, true)

		must.Succeed(t, reportsLeader.Stop())
		expectStable(t, both, "/leader", http.StatusInternalServerError, true)
		expectStable(t, both, "/readyz", http.StatusOK, false)

		must.Succeed(t, mailsLeader.Stop())
		expectStable(t, both, "/leader", http.StatusOK, true)

		must.Succeed(t, reports.Stop())
		expectStable(t, both, "/leader", http.StatusOK, false)
	})
}

func TestProbesOfAProgramWithShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, handlers := memstore.New(), []*leaderhttp.Handler{leaderhttp.New(), leaderhttp.New()}
		for _, handler := range handlers {
			go func() {
				work := func(ctx context.Context, _ int) error { <-ctx.Done(); return nil }
				_ = sharding.Lead(t.Context(), store, *leaderelection.NewConfig("ingest"), 4, work, observedBy(handler)...)
			}()
		}
		for _, handler := range handlers {
			expectStable(t, handler, "/livez", http.StatusOK, false)
			expectStable(t, handler, "/readyz", http.StatusOK, false)
			expectStable(t, handler, "/leader", http.StatusInternalServerError, true)
		}
	})
}
