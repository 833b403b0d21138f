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
	"example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/redisstore"
)

// At three in the morning somebody opens the page.
func TestThePage(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t, redistest.WithAOF())
	client := server.Client(t)
	candidates := map[string]*exec.Cmd{}
	for _, id := range []string{"worker-1", "worker-2", "worker-3"} {
		candidates[id], _ = start(t, server, "run", "--quiet", "--key", "nightly", "--id", id, "--", "sleep", "1000")
	}
	neighbours(t, redisstore.New(client))
	remember(t, client, "nightly")
	_, address := openDashboard(t, server, "--allow-steering")
	axe := fetchAxe(t)

	// All elections, what is wrong first.
	page, token, _ := strings.Cut(address, "#")
	b.do(chromedp.Navigate(page))
	b.awaitText("summary", "3 of 12 elections")
	b.run(fmt.Sprintf("location.hash = %q", token)) // the address is pasted into a tab that has the page already
	b.awaitText("list", "nobody leads")
	b.await(`!location.href.includes("token")`)
	if lines := strings.Fields(b.text("#list")); lines[0] != "backup" || !strings.Contains(b.text("#list"), "overdue") || !strings.Contains(b.text("#list"), "paused by bob") {
		t.Errorf("the list begins with %q, not with what is wrong", lines[0])
	}
	b.picture("list-light")
	b.expectAccessible(axe, "the list, light")

	// One of them: who leads?
	b.do(chromedp.KeyEvent("/"))
	b.run(`const search = document.activeElement; search.value = ""`) // people's browsers don't type a key that was handled
	b.do(chromedp.KeyEvent("worker"), chromedp.KeyEvent(kb.ArrowDown), chromedp.KeyEvent(kb.Enter))
	b.awaitText("name", "nightly")
	b.run(`search.value = ""; search.dispatchEvent(new Event("input"))`)
	b.awaitText("leader", " leads")
	first := strings.Fields(b.text("#leader"))[0]
	b.awaitText("next", "No. "+first+" renews its lease in time.")
	b.awaitText("others", "worker-")
	b.picture("election-light")
	b.expectAccessible(axe, "an election, light")

	// Who led when the damage was done, and why did it change?
	b.run(`const m = document.getElementById("moment"); m.value = new Date(Date.now() - 3 * 3600e3).toISOString(); m.dispatchEvent(new Event("input"))`)
	b.awaitText("picked", "worker-3 led from")
	b.run(`document.getElementById("timeline").focus()`)
	b.do(chromedp.KeyEvent(kb.ArrowRight))
	b.awaitText("picked", "worker-3 stepped down, asked by alice, ticket 4711")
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
	b.await(fmt.Sprintf(`/^(?!%s)\S+ leads/.test(document.getElementById("leader").innerText)`, second))
	third := strings.Fields(b.text("#leader"))[0]

	// Somebody has the next one step down, by hand.
	b.run(`document.getElementById("name").focus()`)
	b.do(chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter))
	b.await(`document.getElementById("dialog").open`)
	b.do(chromedp.SendKeys(chromedp.CSS(`[name=by]`), "carol"))
	b.picture("dialog-light")
	b.expectAccessible(axe, "the dialog")
	b.do(chromedp.Click(chromedp.CSS("#confirm")))
	b.awaitText("why", third+" stepped down, asked by carol")

	b.prefer("dark")
	b.picture("election-dark")
	b.expectAccessible(axe, "an election, dark")
	b.do(chromedp.EmulateViewport(390, 844, chromedp.EmulateScale(2)))
	b.picture("election-phone")
	b.expectAccessible(axe, "an election, on a phone")
	b.run(`location.hash = ""`)
	b.await(`!document.body.classList.contains("open")`)
	b.picture("list-phone")
	b.expectAccessible(axe, "the list, dark, on a phone")
	b.prefer("light")
	b.do(chromedp.EmulateViewport(1280, 800, chromedp.EmulateScale(2)))
	b.run(`location.hash = "election=nightly"`)
	b.awaitText("leader", " leads")

	// Redis can't be reached.
	server.Kill()
	b.awaitText("trouble", "the store does not answer")
	b.awaitText("leader", "Not known")
	b.picture("outage-light")
	b.expectAccessible(axe, "an outage")
	server.RestartKeepingData()
	b.await(`document.getElementById("trouble").hidden`)
}

// Behind such a character, "leads" would read "sdael".
func TestANameTurnsNoWordsRound(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lead(t, redisstore.New(server.Client(t)), "nightly", "rtl\u202e")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address + "#election=nightly"))
	b.awaitText("leader", "rtl\ufffd leads")
	b.awaitText("list", "rtl\ufffd")
}

// Somebody comes back to a tab in the morning.
func TestATabThatWasInTheBackground(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lead(t, redisstore.New(server.Client(t)), "nightly", "worker-1")
	process, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address + "#election=nightly"))
	b.awaitText("leader", "worker-1 leads")
	b.run(`
		let hidden = false, slept = 0
		const now = Date.now
		Date.now = () => now() + slept
		Object.defineProperty(document, "hidden", { get: () => hidden })
		window.hide = yes => { hidden = yes; document.dispatchEvent(new Event("visibilitychange")) }
		window.sleep = ms => { slept += ms }`)
	shown := `document.getElementById("leader").innerText`

	// For a moment: all stays as it was.
	if text := b.evaluate(`hide(true); hide(false); ` + shown); text != "worker-1 leads" {
		t.Errorf("after a moment: %q", text)
	}
	// For a night, in which the dashboard has ended.
	b.run(`hide(true); sleep(8 * 3600e3)`)
	last := b.evaluate(`document.getElementById("clock").innerText`)
	must.Succeed(t, process.Process.Kill())
	time.Sleep(6 * time.Second) // the clock runs on, and what was heard gets old
	if text := b.evaluate(`hide(false); ` + shown); text != "…" {
		t.Errorf("after a night: %q", text)
	}
	b.awaitText("trouble", "leader dashboard does not answer. What you see is from ")
	if _, since, _ := strings.Cut(b.text("#trouble"), " from "); since[:8] > last[:8] {
		t.Errorf("it was hidden at %s, and says that it heard last at %s", last, since)
	}
}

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
