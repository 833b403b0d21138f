package bench

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/checker"
	"example.com/leaderelection/internal/testkit/servertest"
)

var slowStores = flag.Bool("slow", false, "measure which libraries keep a leader while the store is slow, for README.md")

// TestSlowStores measures all cells of the table concurrently, because the candidates mostly wait.
func TestSlowStores(t *testing.T) {
	if !*slowStores {
		t.Skip("slow test: run it with go test . -count=1 -v -run SlowStores -args -slow")
	}
	kubernetes := startLeases(t).address
	defaults := checker.Settings{TTL: 10 * time.Second, Heartbeat: 3 * time.Second, Retry: 2 * time.Second}
	long := checker.Settings{TTL: 15 * time.Second, Heartbeat: 3 * time.Second, Retry: 2 * time.Second}
	type column struct {
		name     string
		takePart candidate
		address  string
		settings checker.Settings
	}
	columns := make([]column, 0, len(ourStores)+3)
	for _, store := range ourStores {
		columns = append(columns, column{store.name, store.campaign, store.start(t), defaults})
	}
	columns = append(columns, []column{
		{"Kubernetes", opener(inLeases).campaign, kubernetes, defaults},
		{"Kubernetes, LockTTL 15 s", opener(inLeases).campaign, kubernetes, long},
		{"client-go, 15 s/10 s/2 s", clientGo, kubernetes, long},
	}...)
	rows := []struct {
		name               string
		answer, connecting time.Duration
	}{
		{"each answer takes 1 s", time.Second, 0},
		{"2 s", 2 * time.Second, 0},
		{"3 s", 3 * time.Second, 0},
		{"4 s", 4 * time.Second, 0},
		{"5 s", 5 * time.Second, 0},
		{"connecting takes 4 s", 0, 4 * time.Second},
		{"8 s", 0, 8 * time.Second},
		{"16 s", 0, 16 * time.Second},
	}

	table := make([][]string, 1+len(rows))
	table[0] = []string{""}
	for _, column := range columns {
		table[0] = append(table[0], column.name)
	}
	var running sync.WaitGroup
	for r, row := range rows {
		table[1+r] = make([]string, 1+len(columns))
		table[1+r][0] = row.name
		for c, column := range columns {
			network := servertest.NewProxy(t, column.address)
			settings := column.settings
			settings.URL, settings.Key, settings.ID = network.Addr(), fmt.Sprintf("slow-%d-%d", r, c), "a"
			running.Go(func() {
				_ = leadsAfter(column.takePart, settings, settings.TTL*3/2) // waits out a new election's quarantine
				network.Cut()
				network.Restore()
				network.Delay(row.answer / 2)
				network.DelayConnections(row.connecting)
				table[1+r][1+c] = leadsAfter(column.takePart, settings, time.Minute)
			})
		}
	}
	running.Wait()
	fmt.Print("\n" + markdown(table))
}

// leadsAfter runs a candidate for span. It returns the number of seconds until the candidate became
// the leader, or a dash if it did not keep a single term for at least two TTLs.
func leadsAfter(takePart candidate, settings checker.Settings, span time.Duration) string {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type term struct {
		leads context.Context
		after time.Duration
	}
	terms, ended := make(chan term, 1000), make(chan error, 1)
	begun := time.Now()
	go func() {
		ended <- takePart(ctx, settings, func(leads context.Context) { terms <- term{leads, time.Since(begun)} })
	}()
	time.Sleep(span)
	answer := "–"
	if len(terms) == 1 {
		if first := <-terms; first.leads.Err() == nil && span-first.after >= 2*settings.TTL {
			answer = fmt.Sprintf("%.0f s", first.after.Seconds())
		}
	}
	cancel()
	if err := <-ended; err != nil {
		return err.Error()
	}
	return answer
}
