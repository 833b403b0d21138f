package browsertest

import (
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

func TestDialogsOfAGroupDescribeItsShards(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	leadShards(t, store, 4)
	b.visitAsAdmin(server)
	b.awaitText("list", "4 of 4 shards led")
	b.open("ingest/2")
	b.click("[data-do=step-down]")
	b.expectText("#consequence", "the balancer normally moves the shard back")
	b.click("#cancel")

	b.open("ingest")
	b.click("[data-do=resume]")
	b.click("[name=allShards][value=yes]")
	b.expectText("#consequence", "The balancing is not paused. No shard is paused.")
	b.confirm()
	b.awaitText("results", "No shard of ingest was paused")

	// Somebody pauses one shard while the dialog is open.
	b.click("[data-do=pause]")
	b.click("[name=allShards][value=yes]")
	_, err := leaderelection.Operator{Store: store, Key: "ingest/3", Name: "bob, poison message"}.Pause(t.Context(), leaderelection.UntilResume, false)
	must.Succeed(t, err)
	b.awaitText("consequence", `The earlier pause of ingest/3 (by "bob, poison message", until it is resumed) stays.`)
	b.awaitText("consequence", "The work of 3 shards stops.")
	b.pictureBoth("shards-earlier-pause")
	b.confirmTwice("Nothing was paused. The pause of ingest/3 is new")
	b.awaitText("results", `The earlier pause of ingest/3 stays: by "bob, poison message", until it is resumed.`)
	b.awaitText("spread", "0 of 4 shards led: 4 paused")

	b.click("[data-do=pause]")
	b.click("[name=allShards][value=no]")
	b.expectText("#consequence", "No shard has a leader now.", "keep working", "continues")
	b.click("[name=allShards][value=yes]")
	b.fill("[name=minutes]", "60")
	// Pauses that end in different seconds get separate sentences.
	b.await(`/replaces the pause of ingest[, ]/.test(document.getElementById("consequence").innerText)`)
	b.await(`/replaces the pause of (ingest, )?ingest\/0/.test(document.getElementById("consequence").innerText)`)
	b.expectText("#dialog", "(by alice, until ", "Keep the current leaders")
	b.click("#cancel")

	b.click("[data-do=resume]")
	b.click("[name=allShards][value=yes]")
	b.expectText("#consequence", `The pause of ingest/3 (by "bob, poison message", until it is resumed) ends.`)
	b.pictureBoth("shards-resume")
	b.confirm()
	b.awaitText("results", "Resumed 4 shards")
}

func TestDialogsFollowTheRequestsOfOthers(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	lead(t, redisstore.New(server.Client(t)), "nightly", "worker-1")
	awaitStatus(t, server, "nightly", "healthy")
	b.visitAsAdmin(server)
	b.open("nightly")

	b.click("[data-do=pause]")
	must.Run(t, exec.Command(leader, "pause", "--store", server.URL(), "--key", "nightly", "--by", "bob"))
	b.awaitText("consequence", "The earlier pause of nightly (by bob, until it is resumed) stays.")
	b.confirmTwice(`Nothing was paused. The pause of nightly is new: by "bob"`)
	b.awaitText("results", "The election was already paused.")

	b.click("[data-do=resume]")
	must.Run(t, exec.Command(leader, "resume", "--store", server.URL(), "--key", "nightly"))
	b.awaitText("consequence", "The election is not paused.")
	b.confirm()
	b.awaitText("results", "The election was not paused.")
}

func TestForgettingAJobMentionsTheHistory(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	must.Run(t, exec.Command(leader, "once", "--store", server.URL(), "--key", "invoices", "--per", "1h", "--", "true"))
	b.visitAsAdmin(server)
	b.open("invoices")
	b.click("[data-do=forget]")
	b.expectText("#consequence", "This removes the election and its history. Its job last ran")
	b.expectText("#consequence", "Stop the job's instances first")
	b.pictureBoth("forget-job")
}

func TestARefusalKeepsTheSpellingOfAName(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	// The new store is in quarantine, so the bid only lists the candidate.
	_, err := redisstore.New(server.Client(t)).Acquire(t.Context(), contract.Bid{
		Candidate: contract.Candidate{Key: "nightly", ID: "web-2", TTL: time.Hour},
		Claim:     "web-2",
	})
	must.Succeed(t, err)
	b.visitAsAdmin(server)
	b.open("nightly")
	b.click("[data-do=forget]")
	b.click("#confirm")
	b.awaitText("answer", "web-2 may still be participating")
}

func TestBackClosesTheDialogAndAResultCanBeClosed(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	lead(t, store, "first", "worker-1")
	lead(t, store, "second", "worker-2")
	b.visitAsAdmin(server)
	b.open("first")
	b.open("second")
	b.click("[data-do=pause]")
	b.run(`history.back()`)
	b.awaitText("name", "first")
	b.await(`!document.getElementById("dialog").open`)

	b.click("[data-do=pause]")
	b.confirm()
	b.awaitText("results", "Pause first")
	b.expectAccessible(fetchAxe(t), "a result")
	b.click("#results button")
	b.await(`document.getElementById("results").innerText === "" && document.activeElement.id === "name"`)
}

func TestASmallPhoneShowsTheButtonsAndTheNewestResult(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	const name = "invoices-for-tenant-00004711-in-the-region-europe-west"
	for _, pod := range []string{"x2k9p", "m4q7z"} {
		lead(t, store, name, "billing-worker-for-large-customers-7d9f8b6c5d-"+pod)
		awaitStatus(t, server, name, pod)
	}
	b.visitAsAdmin(server)
	b.do(chromedp.EmulateViewport(360, 640))
	b.open(name)

	b.click("[data-do=step-down]")
	b.await(`document.querySelector("[name=to]").length === 2`)
	b.fill("[name=to]", b.evaluate(`document.querySelector("[name=to]").options[1].value`))
	b.awaitInView("#confirm")
	b.picture("small-phone-dialog")
	b.confirm()
	for _, action := range []string{"pause", "resume"} {
		b.click("[data-do=" + action + "]")
		b.confirm()
	}
	b.await(`[...document.querySelectorAll("#results p")].find(result => result.innerText.includes("has resumed"))
		.getBoundingClientRect().bottom <= document.getElementById("notices").getBoundingClientRect().bottom`)
	b.picture("small-phone-results")
}

func TestADialogSaysWhenItsRequestIsNoLongerPossible(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	election := lead(t, redisstore.New(server.Client(t)), "nightly", "worker-1")
	awaitStatus(t, server, "nightly", "healthy")
	b.visitAsAdmin(server)
	b.open("nightly")
	const isDisabled = `document.getElementById("confirm").disabled`

	b.run(`document.querySelector("[data-do=step-down]").focus()`)
	b.click("[data-do=step-down]")
	must.Succeed(t, election.Stop())
	b.awaitText("consequence", "That term of worker-1 has ended. There is no leader now.")
	b.await(isDisabled + ` && document.activeElement.id === "cancel"`)
	b.click("#cancel")
	b.await(`document.activeElement.id === "name"`)

	b.click("[data-do=pause]")
	must.Run(t, exec.Command(leader, "forget", "--store", server.URL(), "--key", "nightly"))
	b.awaitText("consequence", "This election no longer exists.")
	b.await(isDisabled)
}

func TestResultsDoNotCoverTheFocus(t *testing.T) {
	b, _ := visitService(t)
	b.useSmallPhone()
	for _, action := range []string{"step-down", "pause", "resume"} {
		b.click("[data-do=" + action + "]")
		b.confirm()
	}
	b.awaitText("leader", "is the leader")
	expectUncovered := func() {
		t.Helper()
		covered := b.evaluate(`new Promise(resolve => requestAnimationFrame(() => setTimeout(() => {
			const focused = document.activeElement, box = focused.getBoundingClientRect()
			const isCovered = box.y + box.height / 2 < document.getElementById("notices").getBoundingClientRect().bottom
			resolve(isCovered ? focused.id || focused.innerText : "")
		})))`)
		if covered != "" {
			t.Errorf("the results cover %q, which has the focus", covered)
		}
	}
	expectUncovered()

	b.run(`document.querySelector(".scroll").focus(); scrollTo(0, document.body.scrollHeight)`)
	for presses := 0; b.evaluate(`document.activeElement.id`) != "back"; presses++ {
		if presses == 30 {
			t.Fatal("Shift+Tab does not reach the link to all elections")
		}
		b.do(chromedp.KeyEvent(kb.Tab, chromedp.KeyModifiers(kb.ModifierShift)))
		expectUncovered()
	}
	b.picture("small-phone-focus")
}
