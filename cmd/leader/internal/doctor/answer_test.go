package doctor

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/memstore"
)

// answers expects what the answer comes to, and words in it.
func (f findings) answers(want Electable, says ...string) {
	f.t.Helper()
	all := strings.Join([]string{f.Summary, f.Cause, f.Do, f.Then}, " | ")
	if f.Electable != want {
		f.t.Errorf("electable: %s, want %s: %s", f.Electable, want, all)
	}
	for _, words := range says {
		if !strings.Contains(all, words) {
			f.t.Errorf("%q is missing in %s", words, all)
		}
	}
}

// other is a store in memory, which may refuse bids or never answer them.
type other struct {
	contract.Store
	t     *testing.T
	names []string
	bids  func(context.Context) error // what becomes of the doctor's

	forgotten string
	frozen    *contract.Inspection // what a store without a clock shows of a dead leader
}

func (o *other) Inspect(ctx context.Context, key string, terms int) (contract.Inspection, error) {
	if o.frozen != nil {
		o.frozen.Now = time.Now()
		return *o.frozen, nil
	}
	return o.Store.Inspect(ctx, key, terms)
}

func (o *other) Steer(ctx context.Context, key string, order contract.Order) (contract.State, error) {
	if order.Kind == contract.OrderForget {
		o.forgotten = key
	}
	return o.Store.Steer(ctx, key, order)
}

func (o *other) Elections(context.Context) ([]string, error) { return o.names, nil }

func (o *other) Acquire(ctx context.Context, bid contract.Bid) (contract.State, error) {
	if bid.Key != ownElection {
		o.t.Errorf("the doctor bids in %q", bid.Key)
	}
	if o.bids != nil {
		return contract.State{}, o.bids(ctx)
	}
	return o.Store.Acquire(ctx, bid)
}

func (o *other) bid(key, id string, ttl time.Duration) {
	_, err := o.Store.Acquire(o.t.Context(), contract.Bid{Candidate: contract.Candidate{Key: key, ID: id, Hostname: "vm-" + id, TTL: ttl}, Claim: id})
	must.Succeed(o.t, err)
	o.names = append(o.names, key)
}

func (o *other) examined() findings {
	return examineWith(o.t, Options{Config: config(), patience: time.Second, Open: func() (Store, func(), error) { return o, func() {}, nil }}, unseen)
}

func withOther(t *testing.T, test func(*testing.T, *other)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, &other{Store: memstore.New(), t: t}) })
}

func refusing(answer string) func(context.Context) error {
	return func(context.Context) error { return errors.New(answer) }
}

func TestAnswerFollowsAnElection(t *testing.T) {
	withOther(t, func(t *testing.T, o *other) {
		o.examined().answers(Yes, "no election of this name")
		o.bid("jobs:lokc", "typo", time.Hour)
		o.bid(lock, "a", 3*time.Second)
		found := o.examined()
		found.answers(Yes, "a leads")
		if want := (Instance{ID: "a", Leads: true, Host: "vm-a", TTL: 3, Note: "its program is one with an old release of this library (v0.2.0 or earlier)"}); found.Cause != "" || found.TakingPart[0] != want || !slices.Equal(found.Similar, []Similar{{"jobs:lokc", "typo"}}) {
			t.Errorf("%+v", found.Answer)
		}
		time.Sleep(time.Minute)
		o.examined().answers(Yes, "nobody leads", "no instance asks")
		o.bid(lock, "b", 10*time.Hour)
		time.Sleep(time.Minute)
		o.examined().answers(Yes, "--ttl of 10h00m", "not renewed its lease for 1m00s", "vm-b")
		if own, _ := o.Inspect(t.Context(), ownElection, 0); own.Leader != nil || o.forgotten != ownElection {
			t.Errorf("it leaves %+v behind", own)
		}
	})
}

func TestDeadLeaderInAStoreWithoutAClock(t *testing.T) {
	withOther(t, func(t *testing.T, o *other) {
		o.bid(lock, "a", 3*time.Second)
		lapses := time.Now().Add(3 * time.Second)
		held, err := o.Inspect(t.Context(), lock, 0)
		must.Succeed(t, err)
		o.frozen = &held
		time.Sleep(time.Minute)
		found := o.examined()
		found.answers(Yes, "nobody leads")
		if !found.Since.Equal(lapses) || len(found.TakingPart) > 0 {
			t.Errorf("want nobody since %v: %+v", lapses, found.Answer)
		}
	})
}

// No order is taken before the store works again.
func TestStoreComesBeforeAPause(t *testing.T) {
	withOther(t, func(t *testing.T, o *other) {
		_, err := o.Steer(t.Context(), lock, contract.Order{Kind: contract.OrderPause, By: "alice"})
		must.Succeed(t, err)
		o.examined().answers(No, "NOBODY CAN BE ELECTED", `"alice"`, "\nleader resume --key jobs:lock |")
		o.bids = refusing("etcdserver: mvcc: database space exceeded")
		o.examined().answers(No, "NOSPACE", "etcdctl alarm disarm")
	})
}

func TestWhatBecomesOfABid(t *testing.T) {
	withOther(t, func(_ *testing.T, o *other) {
		for _, test := range []struct {
			bids func(context.Context) error
			want Electable
			says string
		}{
			{refusing(`ERROR: could not extend file "base/5/16384": No space left on device (SQLSTATE 53100)`), No, "PostgreSQL's disk is full"},
			{refusing("Error 1114 (HY000): The table 'leader_elections' is full"), No, "MySQL's disk is full"},
			{refusing("FATAL: sorry, too many clients already (SQLSTATE 53300)"), NotKnown, "PostgreSQL has no connection left"},
			{refusing("Error 1040: Too many connections"), NotKnown, "MySQL has no connection left"},
			{refusing("MISCONF Redis is configured to save RDB snapshots"), No, "\nBGSAVE |"},
			{refusing("this server is read-only"), No, "a lease is refused: this server is read-only"},
			{refusing(`leases.coordination.k8s.io "x" is forbidden: exceeded quota`), NotKnown, "can't try a lease"},
			{func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, NotKnown, "no answer in time"},
		} {
			o.bids = test.bids
			found := o.examined()
			found.answers(test.want, test.says)
			found.is("permissions", Fail)
		}
		o.bid(lock, "a", time.Minute) // its rows are there, and need no more room
		o.bids = refusing("Error 1114 (HY000): The table 'leader_elections' is full")
		o.examined().answers(NotKnown, "a holds the lease", "MySQL's disk is full")
	})
}

func TestUserWhoMayOnlyLook(t *testing.T) {
	withOther(t, func(_ *testing.T, o *other) {
		o.bids = refusing("ERROR: permission denied for table leader_elections (SQLSTATE 42501)")
		found := o.examined()
		found.answers(NotKnown, "can't try a lease")
		found.is("permissions", Fail)
		o.bid(lock, "a", time.Minute)
		found = o.examined()
		found.answers(Yes, "a leads")
		found.is("permissions", Warn, `has renewed that of "a"`)
	})
}

func TestNamesThatLookAlike(t *testing.T) {
	t.Parallel()
	for pair, want := range map[[2]string]bool{
		{"scheduler", "schedular"}: true, {"scheduler", "Scheduler "}: true, {"jobs", "josb"}: true, {"jobs", "job"}: true,
		{"scheduler", "scheduler"}: false, {"a", "b"}: false, {"migrate-v9", "migrate-v10"}: false, {"billing", "mailing"}: false,
	} {
		if looksAlike(pair[0], pair[1]) != want {
			t.Errorf("%q: want %v", pair, want)
		}
	}
}

func TestRedisThatRunsOutOfMemory(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("maxmemory", "3mb"), redistest.WithConfig("maxmemory-policy", "allkeys-lru"))
	admin := server.Client(t)
	fill := func() {
		for i := range 400 {
			admin.Set(t.Context(), strings.Repeat("k", i+1), large, 0)
		}
	}
	examineWith(t, Options{Client: server.Client(t), Config: config()}, func(check string) {
		if check == "eviction" {
			fill()
		}
	}).answers(NotKnown, "Redis is evicting now", "\nCONFIG SET maxmemory-policy noeviction |")

	must.Succeed(t, admin.ConfigSet(t.Context(), "maxmemory-policy", "noeviction").Err())
	must.Succeed(t, admin.ConfigSet(t.Context(), "maxmemory", "2mb").Err())
	r := gathered(t, server, eviction)
	expect(t, r, Warn, "Redis is full", "Candidates may be missing", "it evicts no more")
	if strings.Contains(r.Remedy, "CONFIG SET") {
		t.Errorf("it advises what is set already: %s", r.Remedy)
	}
}

// narrow loses what doesn't fit into a small packet.
type narrow struct{ net.Conn }

func (n narrow) Write(p []byte) (int, error) {
	if len(p) >= 1000 {
		return io.Discard.Write(p)
	}
	return n.Conn.Write(p)
}

func TestNetworkThatDropsLargePackets(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	client := as(t, &redis.Options{ContextTimeoutEnabled: true, Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", server.Addr())
		return narrow{conn}, err
	}})
	var found findings
	for patience := 200 * time.Millisecond; patience < time.Minute && found.Cause != largePackets.why; patience *= 4 { // longer on a busy machine
		found = examineWith(t, Options{Client: client, Config: config(), patience: patience}, unseen)
	}
	found.answers(NotKnown, "drops large packets", "MTU")
	found.is("reachable", Fail)
}
