package browsertest

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
	"example.com/leaderelection/register"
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

// visitEvents shows an election that web-1 leads after the given events.
// Their times count back from the returned time, which is the last midnight that is an hour old.
func visitEvents(t *testing.T, server *redistest.Server, events []pastEvent) (b *browser, midnight time.Time) {
	t.Helper()
	b = openBrowser(t)
	client := server.Client(t)
	midnight = time.Now().UTC().Add(-time.Hour).Truncate(24 * time.Hour)
	for _, event := range events {
		addEvent(t, client, "nightly", midnight, event)
	}
	startService(t, server, "nightly", "web-1")
	awaitStatus(t, server, "nightly", "healthy")
	_, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("nightly")
	b.awaitText("history", "current leader")
	return b, midnight
}

// ask enters a text in "Leader at", and waits for the answer.
func (b *browser) ask(text string) {
	b.t.Helper()
	b.fill("#moment", text)
	b.await(`document.getElementById("picked").innerText !== "…"`)
}

func TestLeaderAtNamesEveryInstanceThatMayHaveWorked(t *testing.T) {
	const ms = time.Millisecond
	b, midnight := visitEvents(t, redistest.Start(t), []pastEvent{
		{300*time.Second - 600*ms, register.Event{Kind: "begin", Term: 1, Holder: "w-a"}},
		{200*time.Second - 300*ms, register.Event{Kind: "end", Term: 1, Holder: "w-a", Reason: "stopped", Drained: 12 * time.Second}},
		{200*time.Second - 400*ms, register.Event{Kind: "begin", Term: 2, Holder: "w-b"}},
		{-5 * time.Second, register.Event{Kind: "end", Term: 2, Holder: "w-b", Reason: "expired"}},
	})
	line := func(before time.Duration) string {
		return midnight.Add(-before).Format("2006/01/02 15:04:05") + " INFO leading"
	}

	b.ask(line(300 * time.Second))
	b.expectText("#picked", "w-a led from")
	b.ask(line(205 * time.Second))
	b.expectText("#picked", "its work took until", "No leader")
	b.ask(line(200 * time.Second))
	if got := b.text("#picked"); !regexp.MustCompile(`(?s)w-a led from.*w-b led from`).MatchString(got) {
		t.Errorf("for the second of a handover: got %q, want w-a and then w-b", got)
	}
	b.pictureBoth("handover")
	b.ask(midnight.Add(-200*time.Second+450*ms).Format(time.RFC3339Nano) + " released the lease instance=w-a")
	b.expectText("#picked", "UTC: w-b led from")
	b.expectText("#picked", "Within a second before that: w-a led from")
	b.ask(line(198 * time.Second))
	b.expectText("#picked", "UTC: w-b led from", "w-a")

	// The term of w-b crosses midnight, and both times are within today's lease of its expiry.
	for _, before := range []time.Duration{time.Second, -4 * time.Second} {
		b.ask(line(before))
		b.expectText("#picked", "w-b led from "+midnight.Add(-time.Second).Format(time.DateOnly)+" 23:56:40", "No leader")
	}
	b.expectText("#why", "earlier, by up to one lease and any hang", "10s earlier")
}

var tokyo = time.FixedZone("", 9*60*60)

func TestLeaderAtDoesNotGuess(t *testing.T) {
	b := visitSeededHistory(t)
	utc := time.Now().Add(-5 * time.Hour).UTC()
	for _, test := range []struct{ text, want string }{
		{text: utc.Format(time.Stamp) + " am-web-1 leader[17]: leading", want: utc.Format(time.TimeOnly) + " UTC: worker-3 led from"},
		{text: utc.Add(time.Hour).Format(time.DateTime) + " CET; 1h ago", want: utc.Format(time.TimeOnly) + " UTC: worker-3 led from"},
		{text: utc.In(tokyo).Format(time.DateTime) + " asia/tokyo", want: utc.Format(time.TimeOnly) + " UTC: worker-3 led from"},
		{text: utc.Format(time.DateTime) + " CST", want: `cannot tell what the "CST" after the time means`},
		{text: utc.Format("Jan 02, 2006 3:04:05 PM J main"), want: utc.Format(time.TimeOnly) + " UTC: worker-3 led from"},
		{text: utc.Format("15:04:05.000 [main] INFO"), want: "Assumed: the date is " + utc.Format(time.DateOnly) + ", and the zone is UTC."},
		{text: "2026-03-29 02:30 Europe/Berlin", want: "does not exist in Europe/Berlin"},
		{text: "2026-10-25 02:30 Europe/Berlin", want: "For the second time, choose the zone UTC+01:00."},
		{text: "2026-02-30 12:00", want: "does not exist"},
		{text: "2020-02-20 12:00", want: "Unknown. The store has no record"},
		{text: "2220-02-20 12:00", want: "in the future"},
	} {
		b.ask(test.text)
		b.expectText("#picked", test.want)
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

	b.ask(time.Now().Add(-5 * time.Hour).Format(time.RFC3339))
	for range 2 { // redraws
		b.run(`window.bar = document.querySelector("#timeline div")`)
		b.await(`!bar.isConnected`)
	}
	b.expectText("#picked", "worker-3 led from")
}

func TestLeaderAtAnswersForTheFieldsAndRemembersTheZone(t *testing.T) {
	b := visitSeededHistory(t)
	at := time.Now().Add(-5 * time.Hour).UTC()
	answer := at.Format(time.TimeOnly) + " UTC: worker-3 led from"
	line := at.In(tokyo).Format(time.TimeOnly) + " INFO leading"

	b.ask(line)
	b.run(`document.getElementById("zone").focus()`)
	b.typeSteadily("Asia/Tok")
	b.awaitText("picked", answer)
	b.expectText("#picked", "Assumed: the date is "+at.In(tokyo).Format(time.DateOnly)+". You")

	b.do(chromedp.Reload())
	b.awaitText("timeline", "worker-3")
	b.ask(line)
	b.expectText("#picked", answer)
	b.expectText("#picked", "the zone is Asia/Tokyo")
	b.run(`document.getElementById("picked").scrollIntoView({block: "center"})`)
	b.pictureBoth("leader-at")
	b.expectAccessible(fetchAxe(t), "an answer")

	// The up arrow changes a part of the date, whichever comes first in this locale.
	b.run(`document.getElementById("date").focus()`)
	b.do(chromedp.KeyEvent(kb.ArrowUp))
	b.expectText("#picked", "the zone is Asia/Tokyo", "worker-3", "the date is")

	// Neither an offset nor a name is taken for the zone that was chosen.
	b.ask(at.Format(time.RFC3339))
	b.expectText("#picked", answer, "Assumed")
	b.fill("#zone", "+03:00") // which is not remembered, because the line has its own zone
	b.ask(line)
	b.expectText("#picked", answer)
	named := at.Add(8*time.Hour).Format(time.DateTime) + " CST"
	b.ask(named)
	b.expectText("#picked", "Choose the zone", "led from")
	b.fill("#zone", "Asia/Shanghai")
	b.expectText("#picked", answer)
	b.ask(named + " again")
	b.expectText("#picked", `Assumed: "CST" means Asia/Shanghai.`)
}

func TestLeaderAtAnswersOnceTheServerIsBack(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lead(t, redisstore.New(server.Client(t)), "nightly", "web-1")
	process, address := openDashboard(t, server)
	b.do(chromedp.Navigate(address))
	b.open("nightly")
	b.awaitText("history", "current leader")
	must.Succeed(t, process.Process.Kill())
	_, err := process.Process.Wait()
	must.Succeed(t, err)

	b.ask(time.Now().Format(time.RFC3339Nano))
	b.expectText("#picked", "the dashboard server is not responding")
	openDashboard(t, server, "--listen", strings.Trim(strings.TrimPrefix(address, "http:"), "/"))
	b.awaitText("picked", "web-1 led from")
}

func TestTheTimeFieldAlwaysHasSeconds(t *testing.T) {
	b := visitSeededHistory(t)
	minute := time.Now().Add(-5 * time.Hour).UTC().Format("15:04")

	b.ask(minute)
	b.expectText("#picked", minute+":59 UTC: worker-3 led from")
	if step := b.evaluate(`document.getElementById("time").step`); step != "1" {
		t.Errorf("the field has steps of %s seconds, want 1", step)
	}
	b.fill("#time", minute) // a browser may omit seconds that are 0
	b.expectText("#picked", minute+":00 UTC: worker-3 led from")
}

func TestAZoneThatIsChosenDuringAReadAppliesToTheNewLine(t *testing.T) {
	b := visitSeededHistory(t)
	b.ask(time.Now().Add(-15 * time.Hour).UTC().Format(time.DateTime))
	b.expectText("#picked", "worker-1 led from")
	b.run(`{
		const send = fetch, held = Promise.withResolvers()
		window.respond = held.resolve
		window.fetch = (url, options) => held.promise.then(() => send(url, {...options, signal: null}))
	}`)

	b.fill("#moment", time.Now().Add(-5*time.Hour).In(tokyo).Format(time.DateTime))
	b.fill("#zone", "Asia/Tokyo")
	b.expectText("#picked", "…", "led from", "no record")
	b.run(`respond()`)

	b.awaitText("picked", "worker-3 led from")
	b.expectText("#picked", "in Asia/Tokyo", "Assumed")
}
