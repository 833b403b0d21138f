//go:build unix

package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// Reading this group takes longer than the timeout of one query.
func TestOtherStoresWithManyDistantElections(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for _, name := range []string{"postgresstore", "mysqlstore"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			near := stores.Location{URL: besideStores[name](t, os.Args[0])}
			store, err := near.Open()
			must.Succeed(t, err)
			defer store.Close()
			member := contract.Candidate{Key: "ingest", ID: "a", TTL: time.Second, Sharding: contract.Sharding{Shards: 200}}
			await(t, "the group's first term", func() bool {
				state, err := store.Acquire(t.Context(), contract.Bid{Candidate: member, Claim: time.Now().String()})
				return err == nil && state.Verdict == contract.Granted
			})
			expect := func(url, want, unwanted string, args ...string) {
				var output string
				isRight := func() bool { return strings.Contains(output, want) && !strings.Contains(output, unwanted) }
				retryIfStalled(func() bool {
					got := callOn(url, args...)
					output = strings.Join(strings.Fields(got.stderr+got.stdout), " ")
					return isRight()
				})
				if !isRight() {
					t.Errorf("%v printed %.1000s\nwant %q and no %q", args, output, want, unwanted)
				}
			}
			expect(near.URL, "paused all 200 shards", "cannot read", "pause", "--key", "ingest", "--all-shards")

			host, _, _ := strings.Cut(near.Name(), "/")
			proxy := servertest.NewProxy(t, host)
			proxy.Delay(40 * time.Millisecond)
			far := strings.Replace(near.URL, host, proxy.Addr(), 1)
			expect(far, "ingest/199", "CANNOT BE READ", "list", "--shards")
			expect(far, "leader resume", "could not determine", "doctor", "--key", "ingest")
		})
	}
}
