package browsertest

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/cdproto/tracing"
	"github.com/chromedp/chromedp"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

// finishJobs runs n jobs. The list shows the newest first, but an outage sorts them by name, which
// moves almost every row.
func finishJobs(t testing.TB, server *redistest.Server, n int) {
	t.Helper()
	store := redisstore.New(server.Client(t))
	for i := range n {
		_, err := elect(t, store, fmt.Sprintf("job-%04d", i), "vm-1").Once(t.Context(), time.Hour, func(context.Context) error { return nil })
		must.Succeed(t, err)
	}
}

// awaitQuietly is like awaitText, but causes no layout and uses little of the page's CPU time.
func (b *browser) awaitQuietly(id, text string) {
	b.t.Helper()
	b.evaluate(fmt.Sprintf(`new Promise(function check(resolve) {
		if (document.getElementById(%q).textContent.includes(%q)) requestAnimationFrame(() => setTimeout(resolve, 0, ""))
		else setTimeout(check, 100, resolve)
	})`, id, text))
}

func (b *browser) countLayouts() int {
	b.t.Helper()
	found, err := chromedp.Call(b.ctx, performance.GetMetrics, cdp.Empty{})
	must.Succeed(b.t, err)
	for _, metric := range found.Metrics {
		if metric.Name == "LayoutCount" {
			return int(metric.Value)
		}
	}
	b.t.Fatal("the browser does not count layouts")
	return 0
}

func TestARedrawDoesNotForceALayoutForEachRow(t *testing.T) {
	const rows = 300
	b := openBrowser(t)
	server := redistest.Start(t)
	finishJobs(t, server, rows)
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("summary", "300 elections, all healthy")
	_, err := chromedp.Call(b.ctx, performance.Enable, performance.EnableParams{})
	must.Succeed(t, err)
	before := b.countLayouts()

	// The page's clock makes the data stale and current again within one task, so that the count
	// does not depend on how long the test takes.
	firstRows := b.evaluate(`{
		const now = Date.now
		const redrawAt = ahead => {
			Date.now = () => now() + ahead
			document.getElementById("search").dispatchEvent(new Event("input"))
			return document.querySelector("#list b").textContent
		}
		[redrawAt(60_000), redrawAt(-60_000), redrawAt(0)].join()
	}`)

	if want := "job-0000,job-02"; firstRows[:len(want)] != want {
		t.Errorf("got the first rows %s, want the outage to reverse the list", firstRows)
	}
	if layouts := b.countLayouts() - before; layouts > rows/5 {
		t.Errorf("got %d layouts for %d rows, want a few", layouts, rows)
	}
}

// traceTasks returns the CPU time of the page's tasks during do, in total and for the longest task.
func (b *browser) traceTasks(do func()) (total, longest time.Duration) {
	b.t.Helper()
	ctx, stop := context.WithCancel(b.ctx)
	defer stop()
	type thread struct{ PID, TID int }
	var mu sync.Mutex
	tasks := map[thread][]time.Duration{}
	var pageThreads []thread
	must.Succeed(b.t, chromedp.Listen(ctx, func(event any) {
		collected, ok := event.(*tracing.EventDataCollected)
		if !ok {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, value := range collected.Value {
			var e struct {
				thread
				Name string
				CPU  time.Duration `json:"tdur"` // in microseconds
				Args struct{ Name string }
			}
			_ = json.Unmarshal(value, &e) // other events have other forms
			if e.Name == "RunTask" {
				tasks[e.thread] = append(tasks[e.thread], e.CPU*time.Microsecond)
			} else if e.Args.Name == "CrRendererMain" {
				pageThreads = append(pageThreads, e.thread)
			}
		}
	}))
	config := &tracing.TraceConfig{IncludedCategories: []string{"disabled-by-default-devtools.timeline"}, ExcludedCategories: []string{"*"}}
	_, err := chromedp.Call(ctx, tracing.Start, tracing.StartParams{TraceConfig: config})
	must.Succeed(b.t, err)
	do()
	complete := chromedp.Events(ctx, tracing.TracingComplete)
	_, err = chromedp.Call(ctx, tracing.End, cdp.Empty{})
	must.Succeed(b.t, err)
	for _, err := range complete {
		must.Succeed(b.t, err)
		break
	}
	mu.Lock()
	defer mu.Unlock()
	for _, page := range pageThreads {
		for _, cpu := range tasks[page] {
			total += cpu
			longest = max(longest, cpu)
		}
	}
	if total == 0 {
		b.t.Fatal("the trace has no CPU times")
	}
	return total, longest
}

// BenchmarkPage reports the CPU time of the page's main thread in ms for each step, and for the
// longest task of all steps.
func BenchmarkPage(t *testing.B) {
	for _, elections := range []int{200, 2000} {
		t.Run(fmt.Sprint("elections=", elections), func(t *testing.B) {
			b := openBrowser(t)
			server := redistest.Start(t)
			finishJobs(t, server, elections)
			_, address := openDashboard(t, server)
			totals := map[string]time.Duration{}
			var longest time.Duration
			measure := func(step string, do func()) {
				total, task := b.traceTasks(do)
				totals[step] += total
				longest = max(longest, task)
			}
			for t.Loop() {
				b.do(chromedp.Navigate("about:blank"))
				measure("first-view", func() {
					b.do(chromedp.Navigate(address))
					b.awaitQuietly("summary", "all healthy")
				})
				measure("outage", func() {
					server.Pause()
					b.awaitQuietly("trouble", "store is unavailable")
				})
				measure("recovery", func() {
					server.Resume()
					b.awaitQuietly("summary", "all healthy")
				})
				measure("search", func() {
					for _, text := range []string{"j", "job-01", "job-015", ""} {
						b.fill("#search", text)
						b.awaitQuietly("list", "job-0150")
					}
				})
			}
			t.ReportMetric(0, "ns/op") // mostly waiting
			t.ReportMetric(float64(longest.Milliseconds()), "longest-task-ms")
			for step, total := range totals {
				t.ReportMetric(float64(total.Milliseconds())/float64(t.N), step+"-ms")
			}
		})
	}
}
