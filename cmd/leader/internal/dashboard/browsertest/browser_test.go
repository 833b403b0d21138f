// Package browsertest looks at the page of leader dashboard in a real Chromium.
package browsertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"example.com/leaderelection/internal/proof/must"
)

var pictures = flag.String("pictures", "", "a `directory` for pictures of the page: go test . -args -pictures /tmp")

var required = flag.Bool("required", false, "fail, rather than skip a test, where Chromium or nginx is missing")

// patience bounds every wait. A leader that is killed is followed when its lease has ended,
// after ten seconds.
const patience = 40 * time.Second

// browser is a tab.
type browser struct {
	t   *testing.T
	ctx context.Context
}

// find returns the first program that there is. Without one, the test is skipped, or fails if somebody wants it.
func find(t *testing.T, names ...string) string {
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

// openBrowser opens one for which all of example.com is this machine. An error on the page fails the test.
func openBrowser(t *testing.T) *browser {
	t.Helper()
	path := find(t, "chromium", "chromium-browser", "google-chrome")
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, // root has none
		chromedp.Flag("host-resolver-rules", "MAP *.example.com 127.0.0.1"), chromedp.Flag("ignore-certificate-errors", true))
	ctx, stop := context.WithTimeout(context.Background(), 15*patience)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewContext(ctx)
	t.Cleanup(stop)
	b := &browser{t, ctx}
	b.do(chromedp.EmulateViewport(1280, 800, chromedp.EmulateScale(2)))
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.IsException() || m.Source == "security" {
				t.Errorf("the page says: %v", m)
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
	if _, err := chromedp.Run(b.ctx, chromedp.Poll[bool](expression, chromedp.WithPollingTimeout(patience))); err != nil {
		b.t.Fatalf("%s: %v. The page has\n%s", expression, err, b.text("body"))
	}
}

// awaitText waits for a text in an element.
func (b *browser) awaitText(id, text string) {
	b.t.Helper()
	b.await(fmt.Sprintf("document.getElementById(%q).innerText.includes(%q)", id, text))
}

func (b *browser) text(selector string) string {
	b.t.Helper()
	return b.evaluate(fmt.Sprintf("document.querySelector(%q).innerText", selector))
}

// evaluate returns the text that an expression has on the page.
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

// prefer sets the colours that the system's user wants: light or dark.
func (b *browser) prefer(scheme string) {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
	must.Succeed(b.t, err)
}

// picture is for people, if they want one.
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

// axe finds what keeps people from using a page: https://github.com/dequelabs/axe-core
const axe = "axe-core@4.14.1"

// fetchAxe returns its source, "" if it can't be had.
func fetchAxe(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	fetch := exec.Command("sh", "-c", "npm pack --silent "+axe+" && tar xzf axe-core-*.tgz package/axe.min.js")
	fetch.Dir = dir
	if output, err := fetch.CombinedOutput(); err != nil {
		t.Logf("NOT TESTED whether everybody can use the page: npm pack %s: %v %s", axe, err, output)
		return ""
	}
	source, err := os.ReadFile(filepath.Join(dir, "package", "axe.min.js"))
	must.Succeed(t, err)
	return string(source)
}

// expectAccessible has axe look at the page as it is.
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
