package main

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/memstore"
)

// These tests run real elections without a server. Instances share a memstore, and synctest makes
// sleeps instant. Its clock starts on January 1, 2000, at midnight UTC.

func TestEachNightGetsAnInvoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, db := memstore.New(), newMemoryDatabase()
		_, stopFirst := startInstance(t, store, db)
		_, stopSecond := startInstance(t, store, db)
		time.Sleep(47 * time.Hour)
		stopFirst() // both are down at the second night's 23:30
		stopSecond()
		time.Sleep(9 * time.Hour)
		startInstance(t, store, db)
		time.Sleep(16 * time.Hour)

		want := []string{"invoice:2000-01-01", "invoice:2000-01-02", "invoice:2000-01-03"}
		if got := db.keys("invoice:"); !slices.Equal(got, want) {
			t.Errorf("got the invoices %q, want %q", got, want)
		}
		if got := db.keys("snapshot:2000-01-01T12"); len(got) > 0 {
			t.Errorf("got the old snapshots %q, want none", got)
		}
	})
}

func TestAnInstanceContinuesAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, db := memstore.New(), newMemoryDatabase()
		startInstance(t, store, db)
		time.Sleep(90 * time.Second)
		for _, request := range []contract.AdminRequest{{Kind: contract.RequestPause}, {Kind: contract.RequestResume}} {
			if _, err := store.Administer(t.Context(), "snapshot", request); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
		}

		want := []string{
			"snapshot:2000-01-01T00:01:00Z",
			"snapshot:2000-01-01T00:03:00Z", // only the latest of the missed runs
			"snapshot:2000-01-01T00:04:00Z",
			"snapshot:2000-01-01T00:05:00Z",
		}
		if got := db.keys("snapshot:"); !slices.Equal(got, want) {
			t.Errorf("got the snapshots %q, want %q", got, want)
		}
	})
}

func TestAFailedRunCanBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := newMemoryDatabase()
		db.set("price", "oops")
		admin, _ := startInstance(t, memstore.New(), db)
		time.Sleep(33 * time.Hour) // 09:00 after the first night

		mustPost(t, admin, "/jobs/invoices/run", http.StatusInternalServerError)
		db.set("price", "100")
		mustPost(t, admin, "/jobs/invoices/run", http.StatusOK)
		mustPost(t, admin, "/jobs/unknown/run", http.StatusNotFound)
		if got, want := db.keys("invoice:"), []string{"invoice:2000-01-01"}; !slices.Equal(got, want) {
			t.Errorf("got the invoices %q, want %q", got, want)
		}
	})
}

func TestAPausedJobIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		admin, _ := startInstance(t, store, newMemoryDatabase())
		if _, err := store.Administer(t.Context(), "invoices", contract.AdminRequest{Kind: contract.RequestPause, By: "admin"}); err != nil {
			t.Fatal(err)
		}
		mustPost(t, admin, "/jobs/invoices/run", http.StatusConflict)
	})
}

func TestNoInstanceContinuesAfterAFailedMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, errSyntax := memstore.New(), errors.New("syntax error")
		migrateOnThree := func(result error) (runs int, errs []error) {
			errs = make([]error, 3)
			var instances sync.WaitGroup
			for n := range errs {
				instances.Go(func() {
					errs[n] = migrateOnce(t.Context(), store, func(context.Context) error {
						runs++
						time.Sleep(time.Minute)
						return result
					})
				})
			}
			instances.Wait()
			return runs, errs
		}
		if _, errs := migrateOnThree(errSyntax); slices.Contains(errs, nil) {
			t.Errorf("got the errors %v for a failing migration, want one on every instance", errs)
		}
		if runs, errs := migrateOnThree(nil); runs != 1 || errors.Join(errs...) != nil {
			t.Errorf("got %d runs and the errors %v after the fix, want one run and no error", runs, errs)
		}
	})
}

// startInstance runs the shop's jobs until stop is called or the test ends.
func startInstance(t *testing.T, store contract.Store, db database) (admin http.Handler, stop func()) {
	t.Helper()
	s, err := newScheduler(store, shop{db}.jobs(), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := s.run(ctx); err != nil {
			t.Errorf("got error %v, want nil", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
		s.stop()
	}
	t.Cleanup(stop)
	return s.adminHandler(), stop
}

// mustPost sends a request whose client has given up already.
func mustPost(t *testing.T, admin http.Handler, path string, want int) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	response := httptest.NewRecorder()
	admin.ServeHTTP(response, httptest.NewRequestWithContext(ctx, http.MethodPost, path, nil))
	if response.Code != want {
		t.Errorf("POST %s: got %d %q, want %d", path, response.Code, response.Body, want)
	}
}

type memoryDatabase struct {
	mu     sync.Mutex
	values map[string]string
}

func newMemoryDatabase() *memoryDatabase {
	return &memoryDatabase{values: map[string]string{"price": "100"}}
}

func (m *memoryDatabase) Get(_ context.Context, key string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.values[key], nil
}

func (m *memoryDatabase) Add(_ context.Context, key, value string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, exists := m.values[key]; !exists {
		m.values[key] = value
	}
	return nil
}

func (m *memoryDatabase) Delete(_ context.Context, key string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.values, key)
	return nil
}

func (m *memoryDatabase) set(key, value string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values[key] = value
}

func (m *memoryDatabase) keys(prefix string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.values)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}
