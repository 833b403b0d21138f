package browsertest

import (
	"fmt"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/redisstore"
)

// A thousand elections are on one page, which still hears of each change. What that costs is
// in docs/dashboard.md: -v prints it.
func TestAThousandElections(t *testing.T) {
	const elections, watched = 1000, 30 * time.Second
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	leaders := make([]*leaderelection.Election, elections)
	for i := range leaders {
		leaders[i] = lead(t, store, fmt.Sprintf("service-%04d", i), fmt.Sprintf("vm-%d", i%7))
	}
	await.That(t, "a leader", leaders[elections-1].IsLeader)
	before := redisCPU(t, server)
	time.Sleep(watched)
	alone := redisCPU(t, server) - before

	process, address := openDashboard(t, server)
	before = redisCPU(t, server)
	b.do(chromedp.Navigate(address))
	b.await(fmt.Sprintf("document.querySelectorAll('#list li').length === %d && document.getElementById('summary').innerText.includes('all in order')", elections))
	t.Log("in the browser, ms: ", b.evaluate(`JSON.stringify({firstPaint: performance.getEntriesByName("first-contentful-paint")[0].startTime, all: performance.now()})`))
	time.Sleep(watched)
	looked := redisCPU(t, server) - before

	began := time.Now()
	must.Succeed(t, leaders[500].Resign(t.Context()))
	b.awaitText("changes", "vm-3 gave the lead up")
	t.Logf("a change is on the page after %v", time.Since(began).Round(time.Millisecond))

	_ = process.Process.Signal(syscall.SIGTERM)
	_ = process.Wait()
	used := process.ProcessState.UserTime() + process.ProcessState.SystemTime()
	t.Logf("CPU in %v: Redis %v without the dashboard, %v with it; the dashboard %v, its start included", watched, alone, looked, used)
}

// redisCPU is how long a Redis has computed.
func redisCPU(t *testing.T, server *redistest.Server) (used time.Duration) {
	t.Helper()
	info, err := server.Client(t).InfoMap(t.Context(), "cpu").Result()
	must.Succeed(t, err)
	for _, name := range []string{"used_cpu_user", "used_cpu_sys"} {
		seconds, err := strconv.ParseFloat(info["CPU"][name], 64)
		must.Succeed(t, err)
		used += time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
	}
	return used
}
