package bench

import (
	"context"
	"flag"
	"fmt"
	"slices"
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
		t.Skip("slow test: make figures and make test-optional run it")
	}
	kubernetes := startLeases(t).address
	defaults := checker.Settings{TTL: 10 * time.Second, Heartbeat: 3 * time.Second, Retry: 2 * time.Second}
	long := checker.Settings{TTL: 15 * time.Second, Heartbeat: 3 * time.Second, Retry: 2 * time.Second}
	type column struct {
		name     string
		campaign candidate
		address  string
		settings checker.Settings
	}
	columns := make([]column, 0, len(ourStores)+3)
	for _, store := range ourStores {
		columns = append(columns, column{store.name, store.campaign, store.start(t), defaults})
	}
	columns = append(columns, []column{
		{"Kubernetes", opener(inLeases).campaign, kubernetes, defaults},
		{"Kubernetes, 15 s lease", opener(inLeases).campaign, kubernetes, long},
		{"client-go, 15 s lease", clientGo, kubernetes, long},
	}...)
	rows := []struct {
		name                 string
		response, connecting time.Duration
	}{
		{name: "1 s per response", response: time.Second},
		{name: "2 s per response", response: 2 * time.Second},
		{name: "3 s per response", response: 3 * time.Second},
		{name: "4 s per response", response: 4 * time.Second},
		{name: "5 s per response", response: 5 * time.Second},
		{name: "4 s to connect", connecting: 4 * time.Second},
		{name: "8 s to connect", connecting: 8 * time.Second},
		{name: "16 s to connect", connecting: 16 * time.Second},
	}

	table := make([][]string, 1+len(rows))
	table[0] = []string{"time until elected"}
	for _, column := range columns {
		table[0] = append(table[0], column.name)
	}
	var running sync.WaitGroup
	for r, row := range rows {
		table[1+r] = make([]string, 1+len(columns))
		table[1+r][0] = row.name
		for c, column := range columns {
			running.Go(func() {
				var worked []time.Duration
				for round := range *rounds {
					network := servertest.NewProxy(t, column.address)
					settings := column.settings
					settings.URL = network.Addr()
					settings.Key = fmt.Sprintf("slow-%d-%d-%d", r, c, round)
					settings.ID = "a"
					leadsAfter(t, column.campaign, settings, settings.TTL*3/2) // waits out a new election's quarantine
					network.Cut()
					network.Restore()
					network.Delay(row.response / 2)
					network.DelayConnections(row.connecting)
					if took, ok := leadsAfter(t, column.campaign, settings, time.Minute); ok {
						worked = append(worked, took)
					}
				}
				t.Logf("%s, %s: %d of %d runs worked", row.name, column.name, len(worked), *rounds)
				table[1+r][1+c] = slowCell(worked, *rounds)
			})
		}
	}
	running.Wait()
	fmt.Print("\n" + markdown(table))
}

// slowCell formats the median of the runs that worked, or a dash unless all runs did.
func slowCell(worked []time.Duration, runs int) string {
	if len(worked) < runs {
		return "–"
	}
	slices.Sort(worked)
	return fmt.Sprintf("%.0f s", worked[len(worked)/2].Seconds())
}

func TestSlowCellWorksOnlyIfEveryRunDid(t *testing.T) {
	worked := []time.Duration{9 * time.Second, 2 * time.Second, 4 * time.Second}
	for runs, want := range map[int]string{3: "4 s", 4: "–"} {
		if got := slowCell(worked, runs); got != want {
			t.Errorf("when 3 of %d runs worked, the cell is %q, want %q", runs, got, want)
		}
	}
}

// leadsAfter runs a candidate for span. It returns the time until the candidate became the leader,
// and whether the candidate kept that term to the end, and for at least two TTLs.
func leadsAfter(t *testing.T, campaign candidate, settings checker.Settings, span time.Duration) (took time.Duration, ok bool) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	type term struct {
		ctx   context.Context
		after time.Duration
	}
	terms := make(chan term, 1000)
	ended := make(chan error, 1)
	started := time.Now()
	go func() {
		ended <- campaign(ctx, settings, func(termCtx context.Context) { terms <- term{termCtx, time.Since(started)} })
	}()
	time.Sleep(span)
	if len(terms) == 1 {
		first := <-terms
		took = first.after
		ok = first.ctx.Err() == nil && span-first.after >= 2*settings.TTL
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("the candidate of %s returned %v, want nil", settings.Key, err)
	}
	return took, ok
}
