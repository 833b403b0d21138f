package examples_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/fx"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/examples"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
)

func TestFxStopHookRepeatsOnlyAnUnfinishedJob(t *testing.T) {
	for name, test := range map[string]struct {
		takes  time.Duration
		starts int32
	}{
		"a short job": {takes: 6 * time.Second, starts: 1},
		"a long job":  {takes: time.Minute, starts: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var started, running, finished atomic.Int32
				work := func(ctx context.Context) error {
					started.Add(1)
					running.Add(1)
					defer running.Add(-1)
					select {
					case <-ctx.Done():
					case <-time.After(test.takes):
						finished.Add(1)
					}
					return ctx.Err()
				}
				store := memstore.New()
				first := startHourlyApp(t, store, work)
				time.Sleep(time.Hour + 2*time.Second)
				stopping, cancel := context.WithTimeout(t.Context(), first.StopTimeout())
				defer cancel()
				must.Succeed(t, first.Stop(stopping))
				if running.Load() != 0 {
					t.Error("the job is running after the stop hook, want it to have returned")
				}

				startHourlyApp(t, store, work)
				time.Sleep(30 * time.Minute)
				if started.Load() != test.starts || finished.Load() != 1 {
					t.Errorf("got %d starts and %d finished runs, want %d and 1", started.Load(), finished.Load(), test.starts)
				}
				time.Sleep(2 * time.Hour)
				if got := finished.Load(); got != 3 {
					t.Errorf("got %d finished runs two hours later, want 3", got)
				}
			})
		})
	}
}

func startHourlyApp(t *testing.T, store contract.Store, work func(context.Context) error) *fx.App {
	t.Helper()
	election, err := leaderelection.New(store, leaderelection.NewConfig("invoices"), leaderelection.WithSchedule(crontab.Every(time.Hour)))
	must.Succeed(t, err)
	app := fx.New(fx.NopLogger, fx.Invoke(func(lifecycle fx.Lifecycle, app fx.Shutdowner) {
		examples.FxSchedule(lifecycle, app, examples.FxJob{Election: election, Work: work})
	}))
	ctx, cancel := context.WithTimeout(t.Context(), app.StartTimeout())
	defer cancel()
	must.Succeed(t, app.Start(ctx))
	t.Cleanup(func() { must.Be(t, app.Stop(context.WithoutCancel(ctx)), nil) })
	return app
}
