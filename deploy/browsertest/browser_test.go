// Package browsertest tests the page of leader dashboard in a real Chromium.
package browsertest

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

var pictures = flag.String("pictures", "", "a `directory` for screenshots of the page: go test . -args -pictures /tmp")

var required = flag.Bool("required", false, "fail instead of skipping tests if Chromium, nginx or npm is missing")

// waitTimeout limits every wait. It must cover a failover after a leader is killed, which takes ten
// seconds.
const waitTimeout = 40 * time.Second

// browser is one Chromium tab.
type browser struct {
	t   testing.TB
	ctx context.Context
}

// find returns the path of the first of the named programs that is installed. If there is none, it
// skips the test, or fails it if -required is set.
func find(t testing.TB, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	if *required {
		t.Fatalf("there is no %s (apt-get install %[1]s)", names[0])
	}
	t.Skipf("NOT TESTED: there is no %s (apt-get install %[1]s)", names[0])
	return ""
}

// openBrowser starts a browser that resolves *.example.com to this machine. Any error on the page
// fails the test.
func openBrowser(t testing.TB) *browser {
	t.Helper()
	path := find(t, "chromium", "chromium-browser", "google-chrome")
	// The sandbox does not work as root.
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox,
		chromedp.Flag("host-resolver-rules", "MAP *.example.com 127.0.0.1"), chromedp.Flag("ignore-certificate-errors", true))
	ctx, stop := context.WithTimeout(context.Background(), 15*waitTimeout)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewContext(ctx)
	t.Cleanup(stop)
	b := &browser{t, ctx}
	b.useDesktop()
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.IsException() || m.Source == "security" {
				t.Errorf("browser console: %v", m)
			}
		}
	}()
	return b
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	must.Succeed(b.t, chromedp.Do(b.ctx, steps...))
}

// await waits until an expression is true on the page.
func (b *browser) await(expression string) {
	b.t.Helper()
	if _, err := chromedp.Run(b.ctx, chromedp.Poll[bool](expression, chromedp.WithPollingTimeout(waitTimeout))); err != nil {
		b.t.Fatalf("%s: %v. The page has\n%s", expression, err, b.text("body"))
	}
}

// awaitText waits for a text in an element.
func (b *browser) awaitText(id, text string) {
	b.t.Helper()
	b.await(fmt.Sprintf("document.getElementById(%q).innerText.includes(%q)", id, text))
}

// expectText checks that the first element that matches a selector contains want, and none of unwanted.
func (b *browser) expectText(selector, want string, unwanted ...string) {
	b.t.Helper()
	got := b.text(selector)
	if !strings.Contains(got, want) || slices.ContainsFunc(unwanted, func(text string) bool { return strings.Contains(got, text) }) {
		b.t.Errorf("%s: got %q, want %q and none of %q", selector, got, want, unwanted)
	}
}

// awaitInView waits until the first element that matches a selector is completely within the window.
func (b *browser) awaitInView(selector string) {
	b.t.Helper()
	b.await(fmt.Sprintf("(box => box.height > 0 && box.top >= 0 && box.bottom <= innerHeight)(document.querySelector(%q).getBoundingClientRect())", selector))
}

// open shows an election, and waits until its status has arrived.
func (b *browser) open(election string) {
	b.t.Helper()
	b.run(fmt.Sprintf(`location.hash = new URLSearchParams({election: %q})`, election))
	b.await(fmt.Sprintf(`document.getElementById("name").innerText === %q && !document.querySelector("#election.empty")`, election))
}

// fill sets the value of the first field that matches a selector, as if the user had entered it.
func (b *browser) fill(selector, value string) {
	b.t.Helper()
	b.run(fmt.Sprintf(`{
		const field = document.querySelector(%q)
		field.value = %q
		for (const event of ["input", "change"]) field.dispatchEvent(new Event(event, {bubbles: true}))
	}`, selector, value))
}

// isReady is a JavaScript function that reports whether an element is shown and accepts a click.
const isReady = `(node => node?.checkVisibility() && !node.ariaDisabled)`

// click waits until the first element that matches a selector is ready, and clicks it.
func (b *browser) click(selector string) {
	b.t.Helper()
	b.await(fmt.Sprintf("(node => %s(node) && (node.click(), true))(document.querySelector(%q))", isReady, selector))
}

// awaitReady waits until the first element that matches a selector is shown and accepts a click.
func (b *browser) awaitReady(selector string) {
	b.t.Helper()
	b.await(fmt.Sprintf("%s(document.querySelector(%q))", isReady, selector))
}

// tap touches the middle of the first element that matches a selector. The touch has the given time
// for the page, however late it arrives.
func (b *browser) tap(selector string, at time.Time) {
	b.t.Helper()
	var point input.TouchPoint
	middle := b.evaluate(fmt.Sprintf(`{
		const node = document.querySelector(%q)
		node.scrollIntoView({block: "nearest"})
		const box = node.getBoundingClientRect()
		JSON.stringify({x: box.x + box.width / 2, y: box.y + box.height / 2})
	}`, selector))
	must.Succeed(b.t, json.Unmarshal([]byte(middle), &point))
	timestamp := input.TimeSinceEpoch(float64(at.UnixMilli()) / 1000)
	for _, event := range []input.DispatchTouchEventParams{
		{Type: "touchStart", TouchPoints: []*input.TouchPoint{&point}, Timestamp: timestamp},
		{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}, Timestamp: timestamp},
	} {
		_, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, event)
		must.Succeed(b.t, err)
	}
}

// typeSteadily types a text into the focused element. For the page, the keys are 400 ms apart, however
// late they arrive. A select element starts a new search after a second without a key. It also ignores
// a key that seems older than the previous one, which can happen to keys that have the same time.
func (b *browser) typeSteadily(text string) {
	b.t.Helper()
	const interval = 400 * time.Millisecond
	at := time.Now().Add(-time.Duration(len(text)) * interval)
	for _, key := range text {
		at = at.Add(interval)
		timestamp := input.TimeSinceEpoch(float64(at.UnixMilli()) / 1000)
		event := input.DispatchKeyEventParams{Type: "char", Text: string(key), Timestamp: timestamp}
		_, err := chromedp.Call(b.ctx, input.DispatchKeyEvent, event)
		must.Succeed(b.t, err)
	}
}

func (b *browser) text(selector string) string {
	b.t.Helper()
	return b.evaluate(fmt.Sprintf("document.querySelector(%q).innerText", selector))
}

// evaluate returns the string value of a JavaScript expression on the page.
func (b *browser) evaluate(expression string) string {
	b.t.Helper()
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return text
}

func (b *browser) run(script string) {
	b.t.Helper()
	if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[chromedp.Void](script)); err != nil {
		b.t.Fatalf("%s: %v", script, err)
	}
}

// prefer sets the emulated color scheme preference to "light" or "dark".
func (b *browser) prefer(scheme string) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
	must.Succeed(b.t, err)
}

// picture saves a screenshot if -pictures is set.
func (b *browser) picture(name string) {
	b.t.Helper()
	if *pictures == "" {
		return
	}
	png, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(*pictures, name+".png"), png, 0o600)
	}
	if err != nil {
		b.t.Error(err)
	}
}

// usePhone gives the window the size of a phone's screen, and useDesktop undoes that.
func (b *browser) usePhone()   { b.do(chromedp.EmulateViewport(390, 844, chromedp.EmulateScale(2))) }
func (b *browser) useDesktop() { b.do(chromedp.EmulateViewport(1280, 800, chromedp.EmulateScale(2))) }

// useSmallPhone gives the window the size of a small phone's screen, and enables touch.
func (b *browser) useSmallPhone() { b.do(chromedp.EmulateViewport(360, 640, chromedp.EmulateTouch)) }

// pictureBoth saves screenshots of a desktop and of a phone if -pictures is set.
func (b *browser) pictureBoth(name string) {
	b.t.Helper()
	if *pictures == "" {
		return
	}
	b.picture(name)
	b.usePhone()
	b.picture(name + "-phone")
	b.useDesktop()
}

// axe is the accessibility checker https://github.com/dequelabs/axe-core.
const axe = "axe-core@4.14.1"

// fetchAxe returns the source of axe, or "" if it cannot be downloaded. With -required, that
// also fails the test.
func fetchAxe(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	fetch := testenv.Tool("sh", "-c", "npm pack --silent "+axe+" && tar xzf axe-core-*.tgz package/axe.min.js")
	fetch.Dir = dir
	if output, err := fetch.CombinedOutput(); err != nil {
		report := t.Logf
		if *required {
			report = t.Errorf
		}
		report("accessibility NOT TESTED: npm pack %s: %v %s", axe, err, output)
		return ""
	}
	source, err := os.ReadFile(filepath.Join(dir, "package", "axe.min.js"))
	must.Succeed(t, err)
	return string(source)
}

// expectAccessible runs axe on the current page and reports any violations.
func (b *browser) expectAccessible(source, what string) {
	b.t.Helper()
	if source == "" {
		return
	}
	b.run(source + "\n;0")
	found := b.evaluate(`axe.run().then(found => found.violations.map(v => v.id + ": " + v.help + "\n" + v.nodes.map(n => "  " + n.html + " " + n.failureSummary).join("\n")).join("\n"))`)
	if found != "" {
		b.t.Errorf("%s: %s", what, found)
	}
}
