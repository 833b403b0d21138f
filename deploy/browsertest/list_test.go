package browsertest

import (
	"testing"

	"github.com/chromedp/chromedp"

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
