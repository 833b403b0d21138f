package e2e

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/postgrestest"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
	"example.com/leaderelection/sharding"
)

// This file runs the procedures that change the instances' version or settings.

func TestProcedureChangeDurations(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		f.launch()

		f.roll("--ttl", "30s", "--heartbeat", "5s") // every heartbeat is shorter than the shortest TTL
		f.awaitLeader()
		f.roll()

		f.expectStableLeader()
	})
}

func TestProcedureUpgradeAndRollBack(t *testing.T) {
	nightly(t)
	t.Parallel()
	for _, release := range releases.All {
		for store, startStore := range besideStores {
			t.Run(release.Version+"/"+store, func(t *testing.T) {
				procedure(t, func(f *fleet) {
					if _, err := os.Stat(filepath.Join(releases.Tree(t, release.Commit), store)); err != nil {
						t.Skip("this release does not have the store")
					}
					old := releases.Build(t, release.Commit, "cmd/leader", "build", ".")
					f.use(startStore(t, old))
					f.program = old
					f.launch()

					for _, f.program = range []string{os.Args[0], old} {
						f.roll()
						f.expectStableLeader()
					}
				})
			})
		}
	}
}

// The upgrade from v0.1.0 changes the permissions of a user whose instances are running.
func TestProcedureUpdatePermissions(t *testing.T) {
	nightly(t)
	t.Parallel()
	t.Run("Redis", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := redistest.Start(t)
			redisCLI(t, server, strings.Fields(`ACL SETUSER elector on >secret ~jobs* ~{jobs}:* &{jobs}:events* +client +eval +evalsha +get +mget
				+set +del +pttl +pexpire +xadd +xrevrange +zadd +zremrangebyscore +zcard +zrem +zrange +publish +subscribe +unsubscribe +time +info +ping +hello`)...)
			f.use("redis://elector:secret@" + server.Addr())
			leader := f.launch()

			redisCLI(t, server, "ACL", "SETUSER", "elector", "-client")

			f.expectSameTerm(leader)
		})
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		procedure(t, func(f *fleet) {
			server := postgrestest.Start(t)
			old := releases.Build(t, releases.All[0].Commit, "cmd/leader", "build", ".")
			psql(t, server.URL(), "CREATE USER elector; "+schemaOf(t, old, "--grant", "elector"))
			f.use(server.URL() + "&user=elector")
			leader := f.launch()

			psql(t, server.URL(), call("schema", "--grant", "elector").stdout)

			f.expectSameTerm(leader)
		})
	})
}

func TestProcedureChangeNumberOfShards(t *testing.T) {
	onEveryStore(t, func(f *fleet) {
		store, err := stores.Location{URL: strings.TrimPrefix(f.env[0], "LEADER_STORE=")}.Open()
		must.Succeed(f.T, err)
		defer store.Close()
		var workers [6]atomic.Int32 // by shard
		lead := func(ctx context.Context, shards int) error {
			return sharding.Lead(ctx, store.Backend(), *leaderelection.NewConfig("jobs"), shards, func(ctx context.Context, shard int) error {
				if n := workers[shard].Add(1); n != 1 {
					f.Errorf("shard %d has %d workers, want 1", shard, n)
				}
				defer workers[shard].Add(-1)
				<-ctx.Done()
				return nil
			}, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
		}
		launch := func(shards int) (stop func()) {
			ctx, cancel := context.WithCancel(f.Context())
			var instances sync.WaitGroup
			stop = func() { cancel(); instances.Wait() }
			f.Cleanup(stop)
			for range 2 {
				instances.Go(func() {
					if err := lead(ctx, shards); err != nil {
						f.Errorf("with %d shards: got %v, want nil", shards, err)
					}
				})
			}
			for shard := range shards {
				await(f.T, fmt.Sprintf("shard %d of %d to be led", shard, shards), func() bool { return workers[shard].Load() > 0 })
			}
			return stop
		}

		stop := launch(4)
		ctx, cancel := context.WithTimeout(f.Context(), testTimeout)
		defer cancel()
		if err := lead(ctx, 6); !errors.Is(err, sharding.ErrOtherShards) {
			f.Errorf("with another number: got %v, want ErrOtherShards", err)
		}
		numbers := []int{6, 3}
		if testing.Short() {
			numbers = numbers[:1]
		}
		for _, shards := range numbers {
			stop()
			f.leader(0, "forget")
			stop = launch(shards)
		}
		stop()
	})
}

func TestProcedureChangeSchedule(t *testing.T) {
	nightly(t)
	procedure(t, func(f *fleet) {
		f.use(redistest.Start(t).URL(), "TZ=UTC")
		expect := func(want string, schedule ...string) {
			f.expectIn(f.leader(0, slices.Concat([]string{"once"}, schedule, []string{"--", "echo", "the job runs"})...), want)
		}
		clock := func(at time.Time) string { return at.UTC().Format("15:04") }
		expect("the job runs", "--due", clock(time.Now().Add(-2*time.Hour)))

		expect("done by", "--due", clock(time.Now().Add(-time.Hour))) // the run is in the new period

		later := time.Now().Truncate(time.Minute).Add(time.Minute)
		time.Sleep(time.Until(later))
		expect("the job runs", "--due", clock(later))
	})
}
