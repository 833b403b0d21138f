package browsertest

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

// TestThePage follows an on-call engineer through the page during an incident.
func TestThePage(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t, redistest.WithAOF())
	client := server.Client(t)
	candidates := map[string]*exec.Cmd{}
	for _, id := range []string{"worker-1", "worker-2", "worker-3"} {
		candidates[id], _ = start(t, server, "run", "--quiet", "--key", "nightly", "--id", id, "--", "sleep", "1000")
	}
	seedElections(t, redisstore.New(client))
	seedHistory(t, client, "nightly")
	_, address := openDashboard(t, server, "--allow-steering")
	axe := fetchAxe(t)

	// The list shows all elections, problems first.
	page, token, _ := strings.Cut(address, "#")
	b.do(chromedp.Navigate(page))
	b.awaitText("summary", "3 of 12 elections")
	b.run(fmt.Sprintf("location.hash = %q", token)) // paste the URL into a tab that already shows the page
	b.awaitText("list", "no leader")
	b.await(`!location.href.includes("token")`)
	if lines := strings.Fields(b.text("#list")); lines[0] != "backup" || !strings.Contains(b.text("#list"), "overdue") || !strings.Contains(b.text("#list"), "paused by bob") {
		t.Errorf("the list starts with %q, want the failed job first and the overdue and paused elections listed", lines[0])
	}
	b.picture("list-light")
	b.expectAccessible(axe, "the list, light")

	// Open one election and find its leader.
	b.do(chromedp.KeyEvent("/"))
	// A real browser does not type a key whose event was handled.
	b.run(`const search = document.activeElement; search.value = ""`)
	b.do(chromedp.KeyEvent("worker"), chromedp.KeyEvent(kb.ArrowDown), chromedp.KeyEvent(kb.Enter))
	b.awaitText("name", "nightly")
	b.run(`search.value = ""; search.dispatchEvent(new Event("input"))`)
	b.awaitText("leader", " is the leader")
	first := strings.Fields(b.text("#leader"))[0]
	b.awaitText("next", "No. "+first+" is renewing its lease on time.")
	b.awaitText("others", "worker-")
	b.picture("election-light")
	b.expectAccessible(axe, "an election, light")

	// Find the leader at a past time, and why its term ended.
	b.run(`const m = document.getElementById("moment"); m.value = new Date(Date.now() - 3 * 3600e3).toISOString(); m.dispatchEvent(new Event("input"))`)
	b.awaitText("picked", "worker-3 led from")
	b.run(`document.getElementById("timeline").focus()`)
	b.do(chromedp.KeyEvent(kb.ArrowRight))
	b.awaitText("picked", "worker-3 stepped down, requested by alice, ticket 4711")
	b.picture("moment-light")
	b.run(`m.value = ""; m.dispatchEvent(new Event("input"))`)

	// The leader hangs.
	must.Succeed(t, candidates[first].Process.Signal(syscall.SIGSTOP))
	b.awaitText("next", first+" has not renewed its lease")
	b.picture("late-light")
	b.awaitText("why", first+" did not renew its lease")
	second := strings.Fields(b.text("#leader"))[0]
	must.Succeed(t, candidates[first].Process.Signal(syscall.SIGCONT))
	b.awaitText("others", first)

	// The next one is killed.
	must.Succeed(t, candidates[second].Process.Kill())
	b.await(fmt.Sprintf(`/^(?!%s)\S+ is the leader/.test(document.getElementById("leader").innerText)`, second))
	third := strings.Fields(b.text("#leader"))[0]

	// Ask the third leader to step down, using the dialog.
	b.run(`document.getElementById("name").focus()`)
	b.do(chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter))
	b.await(`document.getElementById("dialog").open`)
	b.do(chromedp.SendKeys(chromedp.CSS(`[name=by]`), "carol"))
	b.picture("dialog-light")
	b.expectAccessible(axe, "the dialog")
	b.awaitReady("#confirm")
	b.do(chromedp.Click(chromedp.CSS("#confirm")))
	b.awaitText("why", third+" stepped down, requested by carol")

	b.prefer("dark")
	b.picture("election-dark")
	b.expectAccessible(axe, "an election, dark")
	b.usePhone()
	b.picture("election-phone")
	b.expectAccessible(axe, "an election, on a phone")
	b.run(`location.hash = ""`)
	b.await(`!document.body.classList.contains("open")`)
	b.picture("list-phone")
	b.expectAccessible(axe, "the list, dark, on a phone")
	b.prefer("light")
	b.useDesktop()
	b.run(`location.hash = "election=nightly"`)
	b.awaitText("leader", " is the leader")

	// Redis can't be reached.
	server.Kill()
	b.awaitText("trouble", "store is unavailable")
	b.awaitText("leader", "Unknown")
	b.picture("outage-light")
	b.expectAccessible(axe, "an outage")
	server.RestartKeepingData()
	b.await(`document.getElementById("trouble").hidden`)
}

// Without sanitizing, U+202E in a name would reverse the text that follows it.
func TestANameCannotReverseText(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lead(t, redisstore.New(server.Client(t)), "nightly", "rtl\u202e")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address + "#election=nightly"))
	b.awaitText("leader", "rtl\ufffd is the leader")
	b.awaitText("list", "rtl\ufffd")
}

// A tab that was hidden overnight must not show stale data as current.
func TestATabThatWasInTheBackground(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lead(t, redisstore.New(server.Client(t)), "nightly", "worker-1")
	process, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address + "#election=nightly"))
	b.awaitText("leader", "worker-1 is the leader")
	b.run(`
		let hidden = false, slept = 0
		const now = Date.now
		Date.now = () => now() + slept
		Object.defineProperty(document, "hidden", { get: () => hidden })
		window.hide = yes => { hidden = yes; document.dispatchEvent(new Event("visibilitychange")) }
		window.sleep = ms => { slept += ms }`)
	shown := `document.getElementById("leader").innerText`

	// After being hidden briefly, the page keeps its data.
	if text := b.evaluate(`hide(true); hide(false); ` + shown); !strings.Contains(text, "worker-1") {
		t.Errorf("after being hidden briefly: got %q, want the same leader", text)
	}
	// Somebody copies a timestamp from a log in another tab, and finds the page as it was.
	b.run(`document.getElementById("moment").focus(); hide(true); sleep(6000); hide(false)`)
	b.awaitText("leader", "worker-1 is the leader")
	if focused := b.evaluate(`document.activeElement.id`); focused != "moment" {
		t.Errorf("after another tab was shown: the focus is on %q, want it to stay in the field", focused)
	}
	// The tab is hidden overnight, and the dashboard exits in the meantime.
	last := b.evaluate(`hide(true); new Date().toISOString()`)
	b.run(`sleep(24 * 3600e3)`)
	must.Succeed(t, process.Process.Kill())
	if text := b.evaluate(`hide(false); ` + shown); !strings.HasPrefix(text, "Unknown") {
		t.Errorf("after being hidden overnight: got %q, want the leader to be unknown", text)
	}
	b.awaitText("trouble", "The dashboard server is not responding. Showing data from ")
	if _, since, _ := strings.Cut(b.text("#trouble"), " from "); strings.Replace(since[:19], " ", "T", 1) > last {
		t.Errorf("the tab was hidden at %s, but claims to show later data from %s", last, since)
	}
}

// A page with a thousand elections still shows every change. Run with -v to print its costs.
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
	b.await(fmt.Sprintf("document.querySelectorAll('#list li').length === %d && document.getElementById('summary').innerText.includes('all healthy')", elections))
	t.Log("in the browser, ms: ", b.evaluate(`JSON.stringify({firstPaint: performance.getEntriesByName("first-contentful-paint")[0].startTime, all: performance.now()})`))
	time.Sleep(watched)
	looked := redisCPU(t, server) - before

	began := time.Now()
	must.Succeed(t, leaders[500].Resign(t.Context()))
	b.awaitText("changes", "vm-3 resigned")
	t.Logf("a change is on the page after %v", time.Since(began).Round(time.Millisecond))

	_ = process.Process.Signal(syscall.SIGTERM)
	_ = process.Wait()
	used := process.ProcessState.UserTime() + process.ProcessState.SystemTime()
	t.Logf("CPU in %v: Redis %v without the dashboard, %v with it; the dashboard %v, its start included", watched, alone, looked, used)
}

// redisCPU returns the CPU time that the server has used.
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

// The store lists neither the followers of another program nor, on Kubernetes, any others.
func TestUnlistedFollowersAreUnknown(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	client := server.Client(t)
	_, err := leaderelection.Operator{Store: redisstore.New(client), Key: "nightly", Name: "bob"}.Pause(t.Context(), time.Hour, true)
	must.Succeed(t, err)
	must.Succeed(t, client.Set(t.Context(), "nightly", "another-program", time.Hour).Err())
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address + "#election=nightly"))
	b.awaitText("others", "Unknown.")
}
