package browsertest

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/redisstore"
)

func TestEverythingAfterTheLastGoodReadIsUnknown(t *testing.T) {
	onEachStore(t, func(t *testing.T, b *browser, server storeServer) {
		startService(t, server, "nightly", "worker-1")
		awaitStatus(t, server, "nightly", "healthy")
		_, address := openDashboard(t, server)
		b.do(chromedp.Navigate(address))
		b.open("nightly")
		b.awaitText("history", "current leader")

		server.Pause()
		defer server.Resume()
		frozen := time.Now()
		b.awaitText("trouble", "Showing data from")
		b.awaitText("trouble", "store is unavailable")

		shown := regexp.MustCompile(`from (.*\d\d:\d\d:\d\d)`).FindStringSubmatch(b.text("#trouble"))[1]
		latest := frozen.Add(time.Second).UTC() // a response can be on its way
		if len(shown) == len(time.TimeOnly) && shown > latest.Format(time.TimeOnly) && latest.Day() == time.Now().UTC().Day() {
			t.Errorf("the page claims data from %s, but the store was frozen at %s", shown, frozen.UTC())
		}
		b.expectText("#summary", "unknown since "+shown, "healthy")
		b.expectText("#list", "unknown; was worker-1")
		b.expectText("#leader", "Unknown. Leader at "+shown)
		b.expectText("#others", "Unknown")
		b.expectText("#history", "unknown; led until at least "+shown, "ongoing", "current leader")
		if title := b.evaluate("document.title"); title != "(unknown) nightly" {
			t.Errorf("got the title %q, want it to say that the state is unknown", title)
		}
		b.ask(time.Now().Add(-time.Second).Format(time.RFC3339Nano))
		b.expectText("#picked", "Unknown. The store has not been read since "+shown)
		b.pictureBoth("outage")
		if led := b.evaluate(`document.querySelector("#timeline .led").text`); !strings.Contains(led, "until at least "+shown) {
			t.Errorf("the timeline says %q, want the term to be known only until %s", led, shown)
		}

		server.Resume()
		b.await(`document.getElementById("trouble").hidden && !document.querySelector("#timeline .unknown")`)
		b.awaitText("history", "current leader")
		b.await(`!document.title.includes("unknown")`)
	})
}

// With its default timeouts, the Redis client reports a frozen server after three seconds or more.
// Here it reports nothing for five, so the warning shows that the page has not waited for an error.
func TestAFrozenStoreIsReportedBeforeAnyTimeout(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	for i := range 200 {
		lead(t, store, fmt.Sprintf("service-%03d", i), "web-1")
	}
	link := servertest.NewProxy(t, server.Addr())
	_, address := openDashboard(t, server, "--store", "redis://"+link.Addr()+"?read_timeout=1m")
	b.do(chromedp.Navigate(address))
	b.awaitText("summary", "200 elections, all healthy")
	b.run(`document.querySelector("#list li:last-child").scrollIntoView()`)

	var first string
	servertest.RepeatIfStalled(3, func() bool {
		link.Restore()
		b.await(`document.getElementById("trouble").hidden`)
		link.BlackHole()
		first = b.evaluate(`new Promise(resolve => {
			const trouble = document.getElementById("trouble")
			new MutationObserver(() => trouble.hidden || resolve(trouble.innerText)).observe(trouble, {attributes: true, childList: true})
		})`)
		return strings.HasPrefix(first, "The store is not responding")
	})
	if !strings.HasPrefix(first, "The store is not responding") {
		t.Errorf("the first warning is %q, want one that no error has caused", first)
	}
	b.awaitInView("#trouble")
	b.picture("outage-scrolled")
	b.usePhone()
	b.run(`document.querySelector("#list li:last-child").scrollIntoView()`)
	b.awaitInView("#trouble")
	b.picture("outage-scrolled-phone")
}

func TestADashboardThatNeverReachedItsStoreNamesNoTime(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	server.Kill()
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("trouble", "store is unavailable")
	b.expectText("#trouble", "No data has been read", "Showing data")
	b.expectText("#summary", "unknown")
}

func TestAStalledStreamIsReopened(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lead(t, redisstore.New(server.Client(t)), "nightly", "worker-1")
	_, address := openDashboard(t, server)
	direct, err := url.Parse(address)
	must.Succeed(t, err)
	proxy := servertest.NewProxy(t, direct.Host)
	b.do(chromedp.Navigate("http://" + proxy.Addr()))
	b.open("nightly")
	b.awaitText("leader", "worker-1 is the leader")

	// The browser's idle connections fall silent too, so several attempts can fail.
	proxy.SilenceOpen()
	b.awaitText("trouble", "The dashboard server is not responding")
	b.await(`document.getElementById("trouble").hidden`)
	b.awaitText("leader", "worker-1 is the leader")
}

func TestABusyPageDoesNotBlameTheServer(t *testing.T) {
	b, _ := visitService(t)
	var warning string
	servertest.RepeatIfStalled(3, func() bool {
		b.await(`document.getElementById("trouble").hidden`)
		// By the page's clock, each redraw takes ten seconds, in which neither a tick nor a message is handled.
		warning = b.evaluate(`{
			for (let redraws = 0; redraws < 5; redraws++) {
				const now = Date.now
				Date.now = () => now() + 10_000
				document.getElementById("search").dispatchEvent(new Event("input"))
			}
			document.getElementById("trouble").textContent
		}`)
		return warning == ""
	})
	if warning != "" {
		t.Errorf("got the warning %q, want none", warning)
	}
}

func TestTheWarningEndsWhenTheLeaderIsCurrentAgain(t *testing.T) {
	b, _ := visitService(t)
	for range 3 { // a message that changes something redraws the warning in any case
		// The data is stale for one redraw, and current again before the next tick.
		warning := b.evaluate(`new Promise(resolve => {
			const now = Date.now, leader = document.getElementById("leader")
			Date.now = () => now() + 60_000
			document.getElementById("search").dispatchEvent(new Event("input"))
			Date.now = now
			new MutationObserver(() => {
				if (leader.textContent.includes("is the leader")) resolve(document.getElementById("trouble").textContent)
			}).observe(leader, {subtree: true, characterData: true, childList: true})
		})`)
		if strings.Contains(warning, "not responding") {
			t.Fatalf("got the warning %q above a current leader, want none", warning)
		}
	}
}

func TestTheSummaryIsUnknownWhileAnElectionIs(t *testing.T) {
	b, _ := visitService(t)
	b.awaitText("summary", "1 election")
	summary := b.evaluate(`import("./state.js").then(({ rows }) => {
		rows.set("nightly", { ...rows.get("nightly"), lost: new Date().toISOString() })
		document.getElementById("search").dispatchEvent(new Event("input"))
		return document.getElementById("summary").textContent
	})`)
	if !strings.Contains(summary, "out of date") && !strings.Contains(summary, "unknown") {
		t.Errorf("got the summary %q, want it to say that an election is not current", summary)
	}
}

func TestOutagesAreNotBlamedOnTheWork(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	election := lead(t, redisstore.New(server.Client(t)), "nightly", "worker-1")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("nightly")
	for range 2 {
		await.That(t, "a leader", election.IsLeader)
		server.Pause()
		time.Sleep(leaderelection.DefaultLockTTL + time.Second) // the lease expires
		server.Resume()
	}

	b.awaitText("leader", "worker-1 is the leader (")
	b.expectText("#election", "lost contact with the store", "failing", "the work fails")
	if status := query(server, "status", "--key", "nightly"); !strings.Contains(status, "unstable") {
		t.Errorf("got the status\n%s\nwant the condition unstable", status)
	}
}
