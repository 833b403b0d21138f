package leadermetrics_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

// server is a database that reports its name.
type server struct {
	*memstore.Register
	name atomic.Value
}

func (s *server) Locate(register.Entry) contract.Location {
	name, _ := s.name.Load().(string)
	return contract.Location{Server: name, Database: "jobs\xff"}
}

func (i *instance) expectSettings(t *testing.T, when, want string) {
	t.Helper()
	families, err := i.registry.Gather()
	must.Succeed(t, err)
	var got []string
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			for _, label := range metric.GetLabel() {
				if family.GetName() == "leaderelection_settings" && label.GetValue() != "" {
					got = append(got, label.GetName()+"="+label.GetValue())
				}
			}
		}
	}
	if got := strings.Join(got, " "); got != want {
		t.Errorf("%s, %s: got settings %q, want %q", i.GetInstanceID(), when, got, want)
	}
}

func TestSettingsFollowTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const unknown = "election=reports lock_ttl=10s"
		const known = unknown + " store_database=jobs\uFFFD store_server="
		database := &server{Register: memstore.NewRegister()}
		database.name.Store("first")
		shared := register.New(database)
		a := newInstance(t, shared, "reports", "a").lead(t, time.Minute)
		b := newInstance(t, shared, "reports", "b").lead(t, 0)
		pass(5 * time.Second)
		a.expectSettings(t, "leading", known+"first")
		b.expectSettings(t, "following", known+"first")

		database.name.Store("second")
		pass(5 * time.Second)
		a.expectSettings(t, "leading after a failover", known+"second")
		b.expectSettings(t, "following after a failover", known+"second")

		a.store.backend.Store(nil)
		b.store.backend.Store(nil)
		pass(15 * time.Second)
		a.expectSettings(t, "cut off, while its work stops", unknown)
		b.expectSettings(t, "cut off", unknown)

		must.Succeed(t, b.Stop())
		b.expectSettings(t, "when it has left", "")
		pass(time.Minute)
	})
}

// An instance that has failed keeps its series, but one whose job is over does not.
func TestSettingsAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared, broken := memstore.New(), errors.New("broken")
		failed := newInstance(t, shared, "reports", "a")
		must.Be(t, failed.Lead(t.Context(), func(context.Context) error { return broken }), broken)
		failed.expectSettings(t, "after an error", "election=reports lock_ttl=10s")

		for _, id := range []string{"runs the job", "finds it done"} {
			i := newInstance(t, shared, "invoices", id)
			_, err := i.Once(t.Context(), time.Hour, func(context.Context) error { return nil })
			must.Succeed(t, err)
			i.expectSettings(t, "afterwards", "")
		}
	})
}

func TestOnlyTheGroupExportsSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := memstore.New()
		i := newInstance(t, shared, "ingest", "a")
		config := leaderelection.NewConfig("ingest")
		config.LockTTL = 20 * time.Second
		go func() {
			_ = sharding.Lead(t.Context(), shared, *config, 3, func(ctx context.Context, _ int) error { <-ctx.Done(); return nil },
				leaderelection.WithObserver(i.metrics), leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		}()
		pass(time.Minute)
		i.expectSettings(t, "with shards", "election=ingest lock_ttl=20s")
	})
}
