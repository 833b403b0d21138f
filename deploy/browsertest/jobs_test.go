package browsertest

import (
	"os/exec"
	"testing"

	"github.com/chromedp/chromedp"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

func TestScheduledJobShowsItsNextRun(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	must.Run(t, exec.Command(leader, "once", "--store", server.URL(), "--key", "invoices", "--ttl", "4s", "--schedule", "@yearly", "--", "true"))
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.awaitText("list", "done, due in ")
	b.run(`document.querySelector("#list a").click()`)
	b.awaitText("due", "(due in ")
}
