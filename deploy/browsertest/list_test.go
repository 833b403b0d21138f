package browsertest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

func TestListShowsWhereLongNamesDiffer(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	lead(t, store, "scheduler", "web-1")
	lead(t, store, "outbox", "billing-worker-7d9f8b6c5d-x2k9p")
	lead(t, store, "invoices-for-tenant-00004711", "billing-worker-7d9f8b6c5d-m4q7z")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("summary", "3 elections")
	b.awaitText("list", "m4q7z")
	b.await(`[...document.querySelectorAll("#list a > *")].every(e => e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight)`)
	b.picture("long-names")
}

func TestOpeningALowRowKeepsTheListInPlace(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	for i := range 200 {
		lead(t, store, fmt.Sprintf("service-%03d", i), "web-1")
	}
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("summary", "200 elections, all healthy")

	const row = `#list [href$="service-150"]`
	b.run(fmt.Sprintf(`document.querySelector(%q).scrollIntoView({block: "center"})`, row))
	b.click(row)
	b.awaitText("leader", "web-1 is the leader")
	b.awaitInView("#leader")
	b.awaitInView(row)
}

func TestSearchFindsTheInstanceThatRanAJob(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	failure := errors.New("no paper")
	_, err := elect(t, redisstore.New(server.Client(t)), "invoices", "batch-7").Once(t.Context(), time.Hour, func(context.Context) error { return failure })
	must.Be(t, err, failure)
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("summary", "1 of 1 election")
	b.expectText("#summary", "needs attention")

	b.fill("#search", "batch-7")
	b.expectText("#list", "invoices")
	b.fill("#search", "batch-8")
	b.expectText("#more", "No elections match")
}

func TestSearchFindsAFollower(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	lead(t, store, "outbox", "web-1")
	await.That(t, "a leader", lead(t, store, "nightly", "web-1").IsLeader)
	lead(t, store, "nightly", "standby-2")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("summary", "2 elections")

	b.fill("#search", "standby-2")
	b.awaitText("list", "nightly")
	b.expectText("#list", "nightly", "outbox")
}

func TestARedrawKeepsTheFocusAndTheSelection(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	lead(t, store, "first", "web-1")
	lead(t, store, "second", "web-1")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("summary", "2 elections, all healthy")

	// The pause moves the row that has the focus to the top.
	b.run(`document.querySelector('#list [href$="second"]').focus()`)
	_, err := leaderelection.Operator{Store: store, Key: "second", Name: "bob"}.Pause(t.Context(), time.Hour, false)
	must.Succeed(t, err)
	b.await(`document.querySelector("#list b").innerText === "second"`)
	if got := b.evaluate(`document.activeElement.hash ?? document.activeElement.tagName`); got != "#election=second" {
		t.Errorf("after the list was sorted, the focus is on %q, want the same row", got)
	}

	// The age of the term changes in front of its number.
	b.open("first")
	b.awaitText("term", ", term ")
	want := b.evaluate(`{
		const text = document.getElementById("term").firstChild
		window.shown = text.data
		getSelection().setBaseAndExtent(text, text.data.lastIndexOf("term"), text, text.length)
		String(getSelection())
	}`)
	b.await(`document.getElementById("term").textContent !== shown`)
	if got := b.evaluate(`String(getSelection())`); got != want {
		t.Errorf("after a redraw, the selection is %q, want %q", got, want)
	}
}
