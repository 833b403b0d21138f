package redisstore_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
)

// losses are the ways in which some or all of an election's data can be lost.
var losses = map[string]func(*fixture){
	"F11 restart without data":                 func(t *fixture) { t.server.RestartEmpty() },
	"F12 restart from an old snapshot":         func(t *fixture) { t.server.RestartFromSnapshot() },
	"F13 promotion with another server's data": promote,
	"F15 eviction":                             evict,
	"F15 FLUSHALL":                             func(t *fixture) { t.do("FLUSHALL") },
	"F15 FLUSHDB":                              func(t *fixture) { t.do("FLUSHDB") },
	"F15 SWAPDB": func(t *fixture) {
		used := strings.Count(t.do("INFO", "keyspace").(string), "keys=")
		t.do("SWAPDB", 0, used) // swaps with an empty database
	},
	"F15 DEL of the lock":                    func(t *fixture) { t.do("DEL", "jobs") },
	"F15 DEL of the record":                  func(t *fixture) { t.do("DEL", "{jobs}:record") },
	"F15 DEL of the copy":                    func(t *fixture) { t.do("DEL", "{jobs}:copy") },
	"F15 DEL of the history and member list": func(t *fixture) { t.do("DEL", "{jobs}:history", "{jobs}:candidates") },
	"F15 DEL of the lock and the record":     func(t *fixture) { t.do("DEL", "jobs", "{jobs}:record") },
	"F15 DEL of the lock and the copy":       func(t *fixture) { t.do("DEL", "jobs", "{jobs}:copy") },
	"F15 DEL of the record and the copy":     func(t *fixture) { t.do("DEL", "{jobs}:record", "{jobs}:copy") },
	"F19 SCRIPT FLUSH":                       func(t *fixture) { t.do("SCRIPT", "FLUSH") },
	"restart with all data":                  func(t *fixture) { t.server.RestartKeepingData() },
}

// promote makes the server a replica of another server, and then a primary again.
func promote(t *fixture) {
	t.Helper()
	t.server.Follow(redistest.Start(t, redistest.WithConfig("repl-diskless-sync-delay", "0")))
	t.server.Promote()
}

func evict(t *fixture) {
	t.Helper()
	t.do("CONFIG", "SET", "maxmemory-policy", "allkeys-random")
	t.do("CONFIG", "SET", "maxmemory", "1")
	await.That(t, "eviction", func() bool {
		_ = t.admin.Set(t.Context(), "more", "data", 0).Err()
		return t.do("DBSIZE") == int64(0)
	})
	t.do("CONFIG", "SET", "maxmemory", "0")
}

// If the leader dies together with the data, a new leader is elected, but not before the old lease
// would have expired. If the leader survives, it keeps leading.
func TestF40DataLossDoesNotCauseSplitBrain(t *testing.T) {
	t.Parallel()
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			onRedis(t, func(t *fixture) {
				t.server.AwaitUptime(2 * time.Second) // so that a short lease could not have been forgotten in a restart
				earlier := t.withoutQuarantine().candidate("earlier", short).win()
				t.server.SaveSnapshot()
				earlier.release()
				for _, rivalSawTerm := range []bool{false, true} {
					dead, rival := t.candidate("leader", short).win(), t.candidate("rival", short)
					if rivalSawTerm {
						rival.withSeenTerm(dead.held.Term, short)
					}
					lose(t)
					next := rival.win() // also checks that no attempt prolongs the wait
					next.expectSuccessorOf(dead)
					next.release()
				}

				leader := t.candidate("leader", long).win()
				stranger, follower := t.candidate("stranger", long), t.candidate("follower", long).withSeenTerm(leader.held.Term, long)
				lose(t)
				for range 2 {
					stranger.expectRefused("after the loss")
					follower.expectRefused("after the loss")
				}
				leader.renew("after the loss")
				leader.expectHeld("after the renewal")
				earlier.expectLost("after the renewal")
			}, redistest.WithAOF())
		})
	}
}

// inDatabase returns the same election in another database of the server.
func (f *fixture) inDatabase(number int) *fixture {
	other, options := *f, f.server.Options()
	options.DB = number
	other.store = newStore(f, options)
	return &other
}

// The other database has an election of the same name, such as that of a test environment.
func TestF15RecordOfAnotherDatabaseIsNotTrusted(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.inDatabase(1).withoutQuarantine()
		leader := t.withoutQuarantine().candidate("leader", long).win()
		t.do("SWAPDB", 0, 1)
		t.candidate("stranger", long).expectRefused("after SWAPDB")
		leader.renew("after SWAPDB")
		leader.expectHeld("after the renewal")
	})
}

// The same applies if a follower learns of the record from a notification, after which it would
// swap without reading first.
func TestF15MessageAboutAnotherDatabaseIsNotTrusted(t *testing.T) {
	onRedis(t, func(t *fixture) {
		otherDatabase := t.inDatabase(1).withoutQuarantine()
		other := otherDatabase.candidate("other", long).win()
		// The follower joins the other database's member list, so that it is notified.
		otherDatabase.candidate("follower", long).expectRefused("in the other database")
		other.release()
		t.withoutQuarantine().candidate("leader", long).win()
		follower := t.candidate("follower", long)
		notifications := follower.store.Watch(t.Context(), t.key, "follower")
		<-notifications // the watch is established
		t.do("SWAPDB", 0, 1)
		t.inDatabase(0).adminRequest(contract.AdminRequest{Kind: contract.RequestPause})
		t.inDatabase(0).adminRequest(contract.AdminRequest{Kind: contract.RequestResume})
		await.That(t, "the message", func() bool { return len(notifications) > 0 })
		follower.expectRefused("after the message")
	})
}

// A program can choose its database with SELECT, in which case its client reports a different
// number.
func TestF15ClientsWithDifferentDatabaseNumbersElectALeader(t *testing.T) {
	onRedis(t, func(t *fixture) {
		selects, options := *t, t.server.Options()
		options.OnConnect = func(ctx context.Context, c *redis.Conn) error { return c.Select(ctx, 1).Err() }
		selects.store = newStore(t, options)
		t.inDatabase(1).withoutQuarantine()
		selects.candidate("a", short).acquire(newClaim()) // starts a quarantine
		time.Sleep(short + tolerance)
		if a := t.inDatabase(1).candidate("b", short).acquire(newClaim()); a.Verdict != contract.Granted {
			t.Errorf("a bid after the quarantine got %v, want granted", a.Verdict)
		}
	})
}

// A promoted server may have missed the last writes, including those of elections that it has no
// record of.
func TestF13FirstElectionOnAPromotedServerWaits(t *testing.T) {
	onRedis(t, func(t *fixture) {
		promote(t)
		t.server.AwaitUptime(2 * time.Second)
		t.candidate("first", short).expectRefused("on a promoted server")
	})
}

// If an operator deletes the record, the lease's TTL is lost. A rival with a shorter TTL must not
// shorten the lease to its own.
func TestF24RivalWithShorterTTLDoesNotShortenTheLease(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"{jobs}:record", "{jobs}:record jobs", "{jobs}:copy", "jobs", "{jobs}:record {jobs}:copy"} {
		inBubble(t, func(t *fixture) {
			leader := t.candidate("leader", long).win()
			t.admin.Del(t.Context(), strings.Fields(lost)...)
			rival := t.candidate("rival", short)
			rival.expectRefused("after the deletion")
			rival.leaseOf("late", callResult{}).release()
			for _, seen := range []int64{0, leader.held.Term} {
				if a := rival.withSeenTerm(seen, short).expectRefused("after the deletion"); a.Remaining < long-time.Second {
					t.Errorf("without %s: the rival must wait %v, want about %v", lost, a.Remaining, long)
				}
			}
			leader.renew("after the deletion")
			leader.expectHeld("after the renewal")
		})
	}
}

// A record that only holds a pause is not evidence of a lease.
func TestFirstElectionOnAHealthyServerDoesNotWait(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		for _, key := range []string{"jobs", "paused"} {
			t := t.forKey(key)
			if key == "paused" {
				t.adminRequest(contract.AdminRequest{Kind: contract.RequestPause, For: time.Second})
				time.Sleep(2 * time.Second)
			}
			if a := t.candidate("first", short).acquire(newClaim()); a.Verdict != contract.Granted {
				t.Errorf("%s: the first bid got %v, want granted", key, a.Verdict)
			}
		}
	})
}

// Some managed services forbid INFO in scripts. A new election is then indistinguishable from one
// whose data was lost.
func TestWithoutInfoEachNewElectionWaits(t *testing.T) {
	inFakeTime(t, func(t *fixture) {
		t.fake.RefuseInfo(true)
		t.candidate("first", long).expectQuarantine("without INFO")
		leader := t.candidate("leader", long).win()
		if warning := leader.renew("without INFO").Warning; warning == "" || warning != leader.confirmed.Warning {
			t.Errorf("the renewal got warning %q, want the same nonempty warning as the grant (%q)", warning, leader.confirmed.Warning)
		}

		for _, refused := range []bool{true, false} {
			t.fake.RefuseInfo(refused) // a server whose ID becomes readable is still the same server
			leader.renew("with or without INFO")
			leader.expectHeld("with or without INFO")
			t.do("FLUSHALL")
			// Creates a record without a lease.
			t.adminRequest(contract.AdminRequest{Kind: contract.RequestPause, For: time.Nanosecond})
			t.candidate("stranger", long).expectQuarantine("after FLUSHALL")
			leader.renew("after FLUSHALL")
		}
	})
}

// expectQuarantine expects a bid to be refused for a whole lease.
func (c *candidate) expectQuarantine(when string) {
	c.Helper()
	if a := c.expectRefused(when); a.Verdict != contract.Quarantined || a.Remaining < c.who.TTL-time.Second || a.Remaining > c.who.TTL {
		c.Fatalf("%s: got %v for %v, want quarantined for %v", when, a.Verdict, a.Remaining, c.who.TTL)
	}
}
