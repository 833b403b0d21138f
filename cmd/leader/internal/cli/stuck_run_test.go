//go:build unix

package cli

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

func TestReportsPromiseNoRepeatOfAStuckRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := register.New(memstore.NewRegister())
		daily, err := crontab.Parse("0 2 * * *")
		must.Succeed(t, err)
		job, err := leaderelection.New(store, leaderelection.NewConfig("invoices"),
			leaderelection.WithSchedule(daily), leaderelection.WithLocation(time.UTC),
			leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		must.Succeed(t, err)
		starts := 0
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Hour) // from midnight
		defer cancel()
		must.Succeed(t, job.RunSchedule(ctx, func(ctx context.Context) error {
			starts++
			leaderelection.Progress(ctx, time.Second)
			<-ctx.Done()
			return ctx.Err()
		}))
		if starts != 1 {
			t.Fatalf("the only instance started the job %d times, want 1", starts)
		}

		found, err := store.Inspect(t.Context(), "invoices", report.LastTerms)
		must.Succeed(t, err)
		status := report.StatusOf("invoices", found)
		if got := status.JobAdvice(); !strings.Contains(got, "call RunNow") {
			t.Errorf("got the advice %q, want the advice to call RunNow", got)
		}
		for command, got := range map[string]string{
			"status":    tableOf(t, status.Table),
			"list":      tableOf(t, report.List{Elections: []report.Status{status}}.Table),
			"watch":     strings.Join(report.Changes(report.Snapshot{}, report.Snapshot{Status: status}, true), "\n"),
			"dashboard": status.DescribeRepeat(),
		} {
			if strings.Contains(got, "repeat") {
				t.Errorf("leader %s: got %q, want no promise of a repeat", command, got)
			}
		}
	})
}
