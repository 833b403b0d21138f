// Package bench measures our elections beside others, as their users would run them:
//
//   - TestElections: what happens when the leader is stopped, killed, paused or cut off.
//   - TestStores: how long heartbeats and handovers take in each of our stores.
//   - TestSlowStores: who can lead while the store is slow.
//
// Each prints a table for the documents. It is a module of its own, so that the library's
// users inherit none of the other elections.
package bench

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/klog/v2"

	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/proof/redistest"
)

// The test's program is also what the candidates of TestElections run. Their argument is
// the election's name.
func TestMain(m *testing.M) {
	klog.SetSlogLogger(slog.New(slog.DiscardHandler)) // client-go's
	checker.Perform(func(settings checker.Settings) error {
		return report(elections[os.Args[1]], settings)
	})
	redistest.Parallel(32) // they mostly wait for leases to end
	os.Exit(m.Run())
}

// report takes part until SIGTERM, and prints when this process leads, and when it was
// told to stop.
func report(takePart candidate, settings checker.Settings) error {
	ctx, stop := context.WithCancel(context.Background())
	signals, told := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(signals, syscall.SIGTERM)
	go func() {
		defer close(told)
		<-signals
		at := checker.Now()
		stop()
		checker.Print(checker.Record{Kind: checker.Event, What: "stopping", At: at})
	}()
	err := takePart(ctx, settings, func(leads context.Context) {
		go func() {
			sampler := checker.NewSampler(checker.Lead, checker.Print)
			for still := true; still; time.Sleep(settings.Pace) {
				sampler.Sample(func() (int64, bool) {
					still = leads.Err() == nil
					return checker.NoTerm, still
				})
			}
		}()
	})
	if ctx.Err() != nil {
		<-told
	}
	return err
}

// markdown is a table. The first row is the head.
func markdown(rows [][]string) string {
	var text strings.Builder
	for i, row := range rows {
		text.WriteString("| " + strings.Join(row, " | ") + " |\n")
		if i == 0 {
			text.WriteString("|---" + strings.Repeat("|---:", len(row)-1) + "|\n")
		}
	}
	return text.String()
}
