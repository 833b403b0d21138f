package browsertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
	"example.com/leaderelection/sharding"
)

func TestShardsAreGroupedAndCanBeOpened(t *testing.T) {
	for _, shards := range []int{32, 1000} {
		t.Run(strconv.Itoa(shards), func(t *testing.T) {
			b := openBrowser(t)
			server := redistest.Start(t)
			store := redisstore.New(server.Client(t))
			lead(t, store, "nightly", "vm-1")
			leaveStaleShard(t, store, shards)
			broken := leadShards(t, store, shards)
			_, address := openDashboard(t, server)

			b.do(chromedp.Navigate(address))
			b.awaitText("summary", "2 elections, all healthy")
			b.awaitText("list", "shards led by worker-")
			close(broken)
			b.awaitText("summary", "1 of 2 elections")
			b.awaitText("list", "1 failing")
			b.picture(fmt.Sprintf("shards-%d-list", shards))

			b.run(`document.querySelector("#list a").click()`)
			b.awaitText("spread", "1 failing")
			b.awaitText("leader", "is the leader")
			b.awaitText("shares", "worker-3")
			b.await(fmt.Sprintf(`document.querySelectorAll("#cells a").length === %d`, shards))
			b.picture(fmt.Sprintf("shards-%d", shards))
			if shards < 100 { // axe is slow with many links
				b.expectAccessible(fetchAxe(t), "the shards")
			}

			b.run(`document.querySelector("#cells .bad").click()`)
			b.awaitText("name", "ingest/7")
			b.awaitText("whole", "All shards of ingest")
		})
	}
}

func TestAllShardsCanBePausedAndResumed(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	leadShards(t, redisstore.New(server.Client(t)), 8)
	_, address := openDashboard(t, server, "--allow-steering")
	b.do(chromedp.Navigate(address))
	b.awaitText("list", "8 of 8 shards led")
	b.run(`document.querySelector("#list a").click()`)
	for _, step := range []struct{ action, led string }{{"pause", "0 of 8 shards led: 8 paused"}, {"resume", "8 of 8"}} {
		b.await(`!document.querySelector("#steering").hidden`)
		b.run(`document.querySelector("[data-do=` + step.action + `]").click()`)
		b.awaitText("consequence", "only the balancing")
		b.fill("[name=by]", "alice")
		if b.evaluate(`String(document.getElementById("order").checkValidity())`) != "false" {
			t.Errorf("the %s dialog can be confirmed without choosing the shards", step.action)
		}
		b.click("[name=allShards][value=yes]")
		b.pictureBoth("shards-" + step.action)
		b.click("#confirm")
		b.await(`!document.querySelector("#dialog").open`)
		b.awaitText("spread", step.led)
		if list := b.text("#list"); strings.Contains(list, "led by no") {
			t.Errorf("the list says %q, want no leaders named if there are none", list)
		}
		b.picture("shards-after-" + step.action)
	}
}

// leaveStaleShard creates the record of a shard that is left over from a shard count one higher.
func leaveStaleShard(t *testing.T, store contract.Store, shards int) {
	t.Helper()
	who := contract.Candidate{Key: sharding.Key("ingest", shards), ID: "old", TTL: leaderelection.DefaultLockTTL, Sharding: contract.Sharding{Of: "ingest", Shards: shards + 1}}
	var state contract.State
	await.That(t, "the end of the quarantine", func() bool {
		var err error
		state, err = store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: "old"})
		return err == nil && state.Verdict == contract.Granted
	})
	must.Succeed(t, store.Release(t.Context(), contract.Lease{Candidate: who, Claim: "old", Term: state.Term, Since: state.Now}, contract.End{Reason: contract.ReasonStopped}))
}

// leadShards runs three instances of the sharded election "ingest" until the test ends. Once broken
// is closed, shard 7 fails on every instance.
func leadShards(t *testing.T, store contract.Store, shards int) (broken chan struct{}) {
	broken = make(chan struct{})
	work := func(ctx context.Context, shard int) error {
		var fails chan struct{}
		if shard == 7 {
			fails = broken
		}
		select {
		case <-fails:
			return errors.New("unreadable row")
		case <-ctx.Done():
			return nil
		}
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, id := range []string{"worker-1", "worker-2", "worker-3"} {
		config := leaderelection.NewConfig("ingest")
		config.InstanceID = id
		running.Go(func() {
			if err := sharding.Lead(t.Context(), store, *config, shards, work, leaderelection.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
				t.Error(err)
			}
		})
	}
	return broken
}

func TestForgettingAGroupSaysThatItsShardsRemain(t *testing.T) {
	b := openBrowser(t)
	server := redistest.Start(t)
	store := redisstore.New(server.Client(t))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var started atomic.Int64
	work := func(ctx context.Context, _ int) error {
		if started.Add(1) == 8 {
			stop()
		}
		<-ctx.Done()
		return nil
	}
	must.Succeed(t, sharding.Lead(ctx, store, *leaderelection.NewConfig("ingest"), 8, work, leaderelection.WithLogger(slog.New(slog.DiscardHandler))))
	b.visitAsAdmin(server)
	b.open("ingest")

	b.click("[data-do=forget]")
	b.expectText("#consequence", "Its 8 shards remain")
	b.pictureBoth("forget-group")
	b.confirm()
	b.awaitText("results", "--key ingest/{0..7}")
	b.pictureBoth("forgotten-group")
}
