package browsertest

import (
	"os/exec"
	"testing"
	"time"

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
	b.confirm()
	b.awaitText("results", `The earlier pause of ingest/3 stays: by "bob, poison message", until it is resumed.`)
	b.awaitText("spread", "0 of 4 shards led: 4 paused")

	b.click("[data-do=pause]")
	b.click("[name=allShards][value=no]")
	b.expectText("#consequence", "No shard has a leader now.", "keep working", "continues")
	b.click("[name=allShards][value=yes]")
	b.fill("[name=minutes]", "60")
	b.awaitText("consequence", "The earlier pause of ingest, ingest/0, ingest/1 and 1 more (by alice, until ")
	b.expectText("#dialog", "is extended", "Keep the current leaders")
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
	b.confirm()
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
