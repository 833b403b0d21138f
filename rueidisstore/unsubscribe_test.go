package rueidisstore

import (
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/redisstore"
)

var storesByClient = map[string]func(t *testing.T, addr string) contract.Store{
	"go-redis": func(t *testing.T, addr string) contract.Store {
		client := redisstore.NewClient(&goredis.Options{Addr: addr, ReadTimeout: waitTimeout}, nil)
		t.Cleanup(func() { _ = client.Close() })
		return redisstore.New(client)
	},
	"rueidis": func(t *testing.T, addr string) contract.Store {
		return New(connect(t, rueidis.ClientOption{InitAddress: []string{addr}}))
	},
	"RESP2": func(t *testing.T, addr string) contract.Store {
		return New(connect(t, rueidis.ClientOption{InitAddress: []string{addr}, AlwaysRESP2: true}))
	},
}

// refusals has a function for each error code, which makes Redis reply with that code until the test
// calls repair.
var refusals = map[string]func(t *testing.T, admin *goredis.Client) (repair func()){
	"MISCONF": func(t *testing.T, admin *goredis.Client) func() {
		dir := admin.ConfigGet(t.Context(), "dir").Val()["dir"]
		snapshot := filepath.Join(dir, "dump.rdb")
		must.Succeed(t, os.RemoveAll(snapshot))
		must.Succeed(t, os.Mkdir(snapshot, 0o700)) // saving now fails, as on a full disk
		send(t, admin, "CONFIG", "SET", "save", "3600 1")
		// Redis 8 can report that a replica is in sync before the save for that replica has ended.
		await.Success(t, "the start of a save", func() error { return admin.BgSave(t.Context()).Err() })
		return func() { send(t, admin, "CONFIG", "SET", "save", "") }
	},
	"MASTERDOWN": func(t *testing.T, admin *goredis.Client) func() {
		primary := redistest.Start(t)
		primary.PermitUser("default", "-psync", "-sync")
		send(t, admin, "CONFIG", "SET", "replica-serve-stale-data", "no")
		send(t, admin, "CONFIG", "SET", "replica-read-only", "no") // or READONLY would take precedence
		send(t, admin, "REPLICAOF", "127.0.0.1", primary.Port)
		return func() { send(t, admin, "REPLICAOF", "NO", "ONE") }
	},
	"BUSY": func(t *testing.T, admin *goredis.Client) func() {
		send(t, admin, "CONFIG", "SET", "lua-time-limit", "10")
		go admin.WithTimeout(time.Minute).Eval(t.Context(), "for i = 1, 1e10 do end", nil)
		return func() { send(t, admin, "SCRIPT", "KILL") }
	},
	"LOADING": func(t *testing.T, admin *goredis.Client) func() {
		primary := redistest.Start(t, redistest.WithConfig("rdbcompression", "no"), redistest.WithConfig("repl-diskless-sync-delay", "0"))
		send(t, primary.Client(t), "EVAL", "for i = 1, 6000 do redis.call('SET', i, string.rep('x', 1024)) end return 1", 0)
		send(t, admin, "CONFIG", "SET", "key-load-delay", "10000") // microseconds
		send(t, admin, "CONFIG", "SET", "loading-process-events-interval-bytes", "1024")
		send(t, admin, "CONFIG", "SET", "replica-read-only", "no")
		send(t, admin, "REPLICAOF", "127.0.0.1", primary.Port)
		return func() {
			send(t, admin, "CONFIG", "SET", "key-load-delay", "0")
			await.Success(t, "the promotion", func() error { return admin.Do(t.Context(), "REPLICAOF", "NO", "ONE").Err() })
		}
	},
	"OOM": func(t *testing.T, admin *goredis.Client) func() {
		send(t, admin, "CONFIG", "SET", "maxmemory", "1")
		return func() { send(t, admin, "CONFIG", "SET", "maxmemory", "0") }
	},
	"NOPERM": func(t *testing.T, admin *goredis.Client) func() {
		send(t, admin, "ACL", "SETUSER", "default", "-@all", "+acl")
		return func() { send(t, admin, "ACL", "SETUSER", "default", "+@all") }
	},
}

func send(t *testing.T, admin *goredis.Client, command ...any) {
	t.Helper()
	must.Succeed(t, admin.Do(t.Context(), command...).Err())
}

// refuseWith returns when Redis has started to reply with the error code.
func refuseWith(t *testing.T, admin *goredis.Client, code string) (repair func()) {
	t.Helper()
	repair = refusals[code](t, admin)
	await.That(t, "the reply "+code, func() bool {
		return goredis.HasErrorPrefix(admin.Set(t.Context(), "unrelated", "", 0).Err(), code)
	})
	return repair
}

// campaign participates in an election until the test calls stop or ends.
func campaign(t *testing.T, store contract.Store, key string) (election *leaderelection.Election, stop func()) {
	t.Helper()
	config := leaderelection.NewConfig(key)
	config.LockTTL = time.Second
	election, err := leaderelection.New(store, config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = election.Start(ctx) }) // a refusal can end an election that has just started
	t.Cleanup(running.Wait)
	return election, func() {
		cancel()
		running.Wait()
	}
}

func awaitChannels(t *testing.T, admin *goredis.Client, pattern string, want bool) {
	t.Helper()
	await.That(t, "a change of the subscriptions to "+pattern, func() bool {
		channels, err := admin.PubSubChannels(t.Context(), pattern).Result()
		return err == nil && (len(channels) > 0) == want
	})
}

// No election ends at the moment when the refusals start, because that race is a documented limit.
func TestElectionsStartAndEndWhileRedisRefusesCommands(t *testing.T) {
	t.Parallel()
	for code := range refusals {
		for name, open := range storesByClient {
			t.Run(code+"/"+name, func(t *testing.T) {
				t.Parallel()
				server := redistest.Start(t)
				admin := server.Client(t)
				store := open(t, server.Addr())
				lasting, _ := campaign(t, store, "lasting")
				_, stop := campaign(t, store, "brief")
				await.That(t, "a leader", lasting.IsLeader)
				awaitChannels(t, admin, "{brief}*", true)

				repair := refuseWith(t, admin, code)
				stop()
				for range 3 {
					_, stop := campaign(t, store, "brief-"+rand.Text())
					time.Sleep(100 * time.Millisecond)
					stop()
				}
				repair()

				later, _ := campaign(t, store, "later")
				await.That(t, "a leader of the new election", later.IsLeader)
				await.That(t, "a leader of the old election", lasting.IsLeader)
				awaitChannels(t, admin, "{lasting}*", true)
			})
		}
	}
}

// rueidis also sends UNSUBSCRIBE when a pipelining connection returns to its pool.
func TestAcknowledgedLeaseOnAClusterSurvivesAFullDisk(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 1)
	client := connectRecommended(t, rueidis.ClientOption{InitAddress: cluster.Options().Addrs, AlwaysPipelining: true})
	renew := acquireLease(t, New(client, WithReplicaAcks(1)))

	repair := refuseWith(t, cluster.PrimaryOf("jobs").Client(t), "MISCONF")
	await.That(t, "a renewal that fails with MISCONF", func() bool {
		err := renew()
		return err != nil && strings.Contains(err.Error(), "MISCONF")
	})
	repair()

	await.Success(t, "a renewal", renew)
}

func TestLeavingAnElectionKeepsTheConnection(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"+ping", "-ping"} {
		server := redistest.Start(t)
		admin := server.Client(t)
		server.PermitUser("default", rule)
		store := New(connect(t, rueidis.ClientOption{InitAddress: []string{server.Addr()}}))
		subscriber := func() string {
			awaitChannels(t, admin, "{lasting}*", true)
			clients, err := admin.Do(t.Context(), "CLIENT", "LIST", "TYPE", "pubsub").Text()
			must.Succeed(t, err)
			id, _, _ := strings.Cut(clients, " ")
			return id
		}
		store.Watch(t.Context(), "lasting", "")
		before := subscriber()

		_, stop := campaign(t, store, "brief")
		awaitChannels(t, admin, "{brief}*", true)
		stop()
		awaitChannels(t, admin, "{brief}*", false)

		if after := subscriber(); after != before {
			t.Errorf("with %s, the subscriber is now %s, want %s", rule, after, before)
		}
	}
}
