package browsertest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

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
