package leaderelection_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/memstore"
)

func TestHarmfulConfigCausesOneWarning(t *testing.T) {
	for name, test := range map[string]struct {
		config        leaderelection.Config
		shardOf       string
		unnamed, long int
	}{
		"no name":      {leaderelection.Config{LockTTL: time.Hour}, "", 1, 0},
		"over an hour": {leaderelection.Config{RedisKeyName: "named", LockTTL: time.Hour + 1}, "", 0, 1},
		"a shard":      {mistyped, "whole", 0, 0},
	} {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidateWith(t, memstore.New(), test.config)
			c.SetSharding(contract.Sharding{Of: test.shardOf})
			c.start(t).mustLead(t).cancel()
			c.start(t).mustLead(t)
			mustCount(t, test.long, "warnings of the LockTTL", c.logs.saying(slog.LevelWarn, "over an hour"))
			mustCount(t, test.unnamed, "warnings of the name", slices.DeleteFunc(c.logs.read(), func(r slog.Record) bool { return !isOfDefaultName(r) }))
		})
	}
}

func TestAFollowerWarnsOnceOfALeaderWithAnotherLockTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, _, same := leaderAndFollower(t)
		other := newCandidateWith(t, store, leaderelection.Config{LockTTL: 2 * ttl}).start(t)
		shard := newCandidateWith(t, store, leaderelection.Config{LockTTL: 2 * ttl})
		shard.SetSharding(contract.Sharding{Of: "whole"})
		shard.start(t)
		pass(time.Minute)
		_, err := operator(store).Pause(t.Context(), time.Hour, false)
		must.Succeed(t, err)
		pass(time.Minute)
		for c, want := range map[*candidate]int{same: 0, other: 1, shard: 0} {
			mustCount(t, want, "warnings", c.logs.saying(slog.LevelWarn, "a different LockTTL"))
		}
	})
}

type postgreSQLError string

func (e postgreSQLError) Error() string  { return string(e) }
func (postgreSQLError) SQLState() string { return "53300" }

func TestAStoreThatRefusesWasReached(t *testing.T) {
	for _, err := range []error{
		errors.New("MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk"),
		errors.New("READONLY this is a replica, and what it holds may be old"),
		fmt.Errorf("failed to connect: %w", postgreSQLError("remaining connection slots are reserved")),
		errors.New("Error 1040: Too many connections"),
		errors.New("the server is read-only, possibly a replica: connect to the primary"),
	} {
		asNewcomer(t, func(t *testing.T, c *candidate) {
			c.link.breaks(failing(err), everything...)
			c.start(t)
			pass(time.Minute)
			if said := c.logs.at(slog.LevelWarn); !slices.Equal(said, []string{"store rejected the request; retrying"}) {
				t.Errorf("%v: got warnings %q, want only one about the rejected request", err, said)
			}
		})
	}
}

func TestTheLogNamesWhoIsPreferredByPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := leaderAndFollower(t)
		a.rival(t, "preferred", leaderelection.WithPriority(7)).start(t).crash()
		a.mustResign(t)
		pass(time.Second / 2)
		var named []string
		for _, r := range b.logs.read() {
			r.Attrs(func(a slog.Attr) bool {
				if a.Key == "candidate" {
					named = append(named, a.Value.String())
				}
				return true
			})
		}
		if !slices.Equal(named, []string{"preferred"}) {
			t.Errorf("it names %q", named)
		}
	})
}

type (
	span      struct{}
	spanKey   struct{}
	tenantKey struct{}
)

func (span) IsRecording() bool { return true }

func TestRequestsCarryContextValuesButDoNotJoinATraceForever(t *testing.T) {
	for _, isJob := range []bool{false, true} {
		asNewcomer(t, func(t *testing.T, c *candidate) {
			c.link.breaks(func(ctx context.Context, execute func()) error {
				if traced := ctx.Value(spanKey{}) != nil; traced != isJob || ctx.Value(tenantKey{}) != "tenant" {
					t.Errorf("of a job: %v; a request is traced: %v, for %v", isJob, traced, ctx.Value(tenantKey{}))
				}
				execute()
				return nil
			}, acquire, renew)
			work := func(ctx context.Context) error {
				if ctx.Value(spanKey{}) == nil {
					t.Error("the work has no span")
				}
				return untilCancelled(ctx)
			}
			c.run(t, func(ctx context.Context) error {
				ctx = context.WithValue(context.WithValue(ctx, spanKey{}, span{}), tenantKey{}, "tenant")
				if isJob {
					_, err := c.Once(ctx, time.Hour, work)
					return err
				}
				return c.Lead(ctx, work)
			})
			pass(ttl)
			c.mustLead(t)
		})
	}
}

func TestSecondLeadReturnsAHelpfulError(t *testing.T) {
	asLeader(t, func(t *testing.T, c *candidate) {
		mustSay(t, c.Lead(t.Context(), untilCancelled), "run all workers from one call")
	})
}

func TestWrongClockCausesOneWarning(t *testing.T) {
	for name, test := range map[string]struct {
		ahead   time.Duration
		shardOf string
		want    int
	}{"ahead": {time.Hour, "", 1}, "behind": {-time.Hour, "", 1}, "by a minute": {time.Minute, "", 0}, "a shard": {time.Hour, "whole", 0}} {
		inFakeTime(t, name, func(t *testing.T) {
			c := newCandidate(t, memstore.New(), "a")
			c.SetSharding(contract.Sharding{Of: test.shardOf})
			c.clocks.Jump(0, test.ahead)
			c.start(t).mustLead(t)
			pass(ttl)
			mustCount(t, test.want, "warnings", c.logs.saying(slog.LevelWarn, "local clock differs"))
		})
	}
}

// The work is the first to look when the process goes on, before the loop of the election.
func TestLeaseExpiryReportsAProcessPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCandidate(t, memstore.New(), "a").start(t).mustLead(t)
		c.clocks.Jump(2*ttl, 2*ttl)
		if c.IsLeader() {
			t.Error("it leads")
		}
		pass(heartbeat)
		if ended := c.events.of(leaderelection.TermEnded); len(ended) != 1 || !strings.Contains(ended[0].Err.Error(), "did not run for at least 11s") {
			t.Errorf("got ended terms %+v, want one whose error reports a pause of 11s", ended)
		}
	})
}
