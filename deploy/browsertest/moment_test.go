package browsertest

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

// visitSeededHistory shows an election that worker-3 led from about eight hours ago until 2.5 hours ago.
func visitSeededHistory(t *testing.T) *browser {
	t.Helper()
	b := openBrowser(t)
	server := redistest.Start(t)
	client := server.Client(t)
	lead(t, redisstore.New(client), "nightly", "web-1")
	seedHistory(t, client, "nightly")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("nightly")
	b.awaitText("timeline", "worker-3")
	return b
}

func TestLeaderAtReadsTheTimestampsOfLogs(t *testing.T) {
	b := visitSeededHistory(t)
	utc := time.Now().Add(-5 * time.Hour).UTC()
	east := utc.In(time.FixedZone("NZDT", 13*3600))
	for _, text := range []string{
		fmt.Sprintf("%d:%s", utc.Hour(), utc.Format("04:05")),
		east.Format("15:04:05Z07:00"),
		utc.Format("2006/01/02 15:04:05"),
		utc.Format("2006/01/02 15:04:05.000000") + " INFO sent 3 invoices",
		"web-1 | " + utc.Format("2006/01/02 15:04:05") + " -15 retries",
		utc.Format(time.UnixDate),
		east.Format("time=2006-01-02T15:04:05.000Z07:00") + " level=INFO",
		`{"time":"` + east.Format(time.RFC3339Nano) + `","level":"INFO"}`,
		`{"msg":"lease until 2020-01-05T17:00:00Z","time":"` + utc.Format(time.RFC3339) + `"}`,
		`web-1 | {"msg":"until 2020-01-05T17:00:00Z","time":"` + utc.Format(time.RFC3339) + `"}`,
		`{"time":"` + utc.Format(time.RFC3339) + `","ts":"2020-01-05T17:00:00Z"}`,
		`{"ts":"` + utc.Format(time.RFC3339) + `","time":"12ms"}`,
		utc.Format("2006/01/02 15:04:05") + ` got event {"time":"2020-01-04T09:00:00Z"}`,
		"10.0.0.5:6379 " + utc.Format(time.DateTime),
		"app.log.1:123:" + utc.Format("2006/01/02 15:04:05") + " leading",
		utc.Format(time.RFC3339) + " +12 jobs",
		utc.Format(time.DateTime) + " -10.5 drift",
		east.String(),
		east.Format("2006-01-02 15:04:05.000 -07") + " [123] LOG: checkpoint",
		utc.Add(2*time.Hour).Format(time.DateTime) + " GMT+2",
		utc.Format(time.Stamp) + " vm leader[17]: leading",
		"<13>1 " + east.Format(time.RFC3339) + " vm leader",
		utc.Format("2006-01-02 15:04:05.000Z") + " (5h00m ago)",
		utc.Format("15:04:05.000Z") + " no leader",
	} {
		b.fill("#moment", text)
		b.expectText("#picked", utc.Format(time.TimeOnly)+" UTC: worker-3 led from")
	}
	for _, text := range []string{
		"yesterday 9:05", "25:00", "12:345", "9:05 p.m.", "10:30 04/01/2027", "04.01.2027 22:09:10", "4 Jan 2027 22:09",
		"I0105 16:01:02.123456 lease until 2027-01-05T17:00:00Z",
		`{"ts":1799164862.5,"until":"2027-01-05T17:00:00Z"}`,
	} {
		b.fill("#moment", text)
		b.expectText("#picked", "Cannot read that time")
	}
}

func TestARestingPointerDoesNotReplaceTheAnswer(t *testing.T) {
	b := visitSeededHistory(t)
	coordinate := func(expression string) float64 {
		value, err := strconv.ParseFloat(b.evaluate(`String(document.getElementById("timeline").getBoundingClientRect().`+expression+`)`), 64)
		must.Succeed(t, err)
		return value
	}
	b.do(chromedp.MouseEvent("mouseMoved", coordinate("left + 20"), coordinate("top + 10")))
	b.awaitText("picked", "worker-1 led from")

	b.fill("#moment", time.Now().Add(-5*time.Hour).Format(time.RFC3339))
	for range 2 { // redraws
		b.run(`window.bar = document.querySelector("#timeline div")`)
		b.await(`!bar.isConnected`)
	}
	b.expectText("#picked", "worker-3 led from")
}
