package planned

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/servertest"
)

// A refusal tests one of the rules by which a Store refuses leases; see package redisprimary.
type refusal struct {
	name string
	run  func(*testing.T, Connect)
}

// Refusals tests the rules for a client from the Store's constructors, and for a program's own client.
func Refusals(t *testing.T, connect Connect) {
	own := func(t *testing.T, target Target) contract.Store {
		target.HandBuilt = true
		return connect(t, target)
	}
	run := func(client string, connect Connect, refusals []refusal) {
		for _, r := range refusals {
			t.Run(r.name+", "+client, func(t *testing.T) {
				t.Parallel()
				r.run(t, connect)
			})
		}
	}
	run("our client", connect, addressRefusals)
	run("our client", connect, slowAddressRefusals)
	run("our client", connect, sentinelRefusals)
	run("our client", connect, listRefusals)
	run("our client", connect, silenceRefusals)
	run("our client", connect, clusterRefusals)
	run("own client", own, addressRefusals)
	run("own client", own, clusterRefusals)
	run("own client", own, []refusal{
		{name: "the election has moved", run: electionHasMoved},
		{name: "the only replica was promoted before the start", run: onlyReplicaWasPromoted},
		{name: "the pool leads to both primaries", run: poolLeadsToBothPrimaries},
		{name: "the sentinels are hidden", run: sentinelsAreHidden},
	})
}

var addressRefusals = []refusal{
	{name: "a replica is missing", run: replicaIsMissing},
	{name: "the only replica is silent", run: onlyReplicaIsSilent},
	{name: "replicas are ignored", run: replicasAreIgnored},
	{name: "a backup is no replica", run: backupIsNoReplica},
	{name: "the primary has restarted", run: primaryHasRestarted},
	{name: "the primary was frozen", run: primaryWasFrozen},
}

var slowAddressRefusals = []refusal{
	{name: "a silent replica is dropped", run: silentReplicaIsDropped},
	{name: "a replica is removed", run: replicaIsRemoved},
}

const unconfirmed = "could not be confirmed"

var silent = errkind.ErrReplicaSilent.Problem

// A holder calls a Store directly, so that a test sees the result of each request.
type holder struct {
	*testing.T
	store contract.Store
	lease contract.Lease
}

// newHolder returns a holder whose client keeps its one connection for as long as it can.
func newHolder(t *testing.T, connect Connect, target Target) *holder {
	target.OneConnection = true
	target.Config = &leaderelection.Config{LockTTL: time.Hour}
	candidate := contract.Candidate{Key: "jobs", InfoKey: "jobs:info", ID: rand.Text(), TTL: time.Second}
	return &holder{T: t, store: connect(t, target), lease: contract.Lease{Candidate: candidate}}
}

// lead returns a holder that has acquired and renewed a lease.
func lead(t *testing.T, connect Connect, target Target) *holder {
	h := newHolder(t, connect, target)
	await.Success(t, "a lease", h.acquire)
	h.expectRenewal()
	return h
}

// inOtherElection returns a holder for another election on the same Store.
func (h *holder) inOtherElection() *holder {
	other := *h
	other.lease.Key = "jobs-added"
	return &other
}

func (h *holder) acquire() error {
	ctx, cancel := context.WithTimeout(h.Context(), 20*time.Second)
	defer cancel()
	h.lease.Claim = rand.Text()
	state, err := h.store.Acquire(ctx, contract.Bid{Candidate: h.lease.Candidate, Claim: h.lease.Claim})
	h.lease.Term = state.Term
	return cmp.Or(err, notGranted(state))
}

func (h *holder) renew() error {
	ctx, cancel := context.WithTimeout(h.Context(), 20*time.Second)
	defer cancel()
	state, err := h.store.Renew(ctx, h.lease)
	return cmp.Or(err, notGranted(state))
}

func notGranted(state contract.State) error {
	if state.Verdict != contract.Granted {
		return fmt.Errorf("got the verdict %v", state.Verdict)
	}
	return nil
}

func (h *holder) expectRenewal() {
	h.Helper()
	await.Success(h.T, "a renewal", h.renew)
}

// expectRefusal waits until a request fails with an error that contains want.
func (h *holder) expectRefusal(request func() error, want string) {
	h.Helper()
	await.Success(h.T, "a refusal", func() error {
		if err := request(); err == nil || !strings.Contains(err.Error(), want) {
			return fmt.Errorf("got the result %q, want an error with %q", fmt.Sprint(err), want)
		}
		return nil
	})
}

// expectNoRenewalFor is for faults that the Store has already noticed.
func (h *holder) expectNoRenewalFor(d time.Duration) {
	h.Helper()
	for start := time.Now(); time.Since(start) < d; time.Sleep(d / 20) {
		if h.renew() == nil {
			h.Fatalf("a renewal counted after %v, want none for %v", time.Since(start), d)
		}
	}
}

// blockNewConnections imitates an outage of DNS.
func (s service) blockNewConnections() { s.address.Redirect("127.0.0.1:1") }

func (s service) allowNewConnections() { s.address.Redirect(s.primary.Addr()) }

func replicaIsMissing(t *testing.T, connect Connect) {
	s := startService(t)
	h := lead(t, connect, s.Target)
	s.blockNewConnections()
	h.expectRenewal()

	s.spare.Kill()
	h.expectRefusal(h.renew, unconfirmed)
	h.expectRefusal(h.inOtherElection().acquire, unconfirmed)

	s.allowNewConnections()
	h.expectRenewal()
}

func onlyReplicaIsSilent(t *testing.T, connect Connect) {
	s := startService(t)
	s.spare.Kill()
	h := lead(t, connect, s.Target)
	inspect := func(key string) contract.Inspection {
		var found contract.Inspection
		await.Success(t, "an inspection", func() (err error) {
			found, err = h.store.Inspect(t.Context(), key, 10)
			return err
		})
		return found
	}

	s.successor.Pause()
	h.expectRefusal(h.renew, silent)
	before := inspect("jobs")
	h.expectRefusal(h.renew, silent)
	if after := inspect("jobs"); after.Leader != nil && before.Leader != nil && !after.Leader.LastHeartbeat.After(before.Leader.LastHeartbeat) {
		t.Error("a refused renewal was not stored, want it to extend the stored lease")
	}
	h.expectRefusal(h.inOtherElection().acquire, silent)
	if found := inspect("jobs-added"); len(found.Terms) > 0 || found.Warning != silent {
		t.Errorf("after a refused bid, got the terms %v and the warning %q, want no term and the cause", found.Terms, found.Warning)
	}

	s.successor.Resume()
	h.expectRenewal()

	// A replica that closes its connection is gone, and not silent.
	s.successor.Pause()
	h.expectRefusal(h.renew, silent)
	s.successor.Kill()
	h.expectRenewal()
	await.Success(t, "a lease", h.inOtherElection().acquire)
}

func replicasAreIgnored(t *testing.T, connect Connect) {
	s := startService(t)
	s.IgnoreReplicas = true
	h := lead(t, connect, s.Target)
	s.blockNewConnections()
	s.spare.Kill()
	s.successor.Pause()
	awaitInfo(t, s.primary, ",lag=4")
	h.expectRenewal()
}

func awaitInfo(t *testing.T, server *redistest.Server, want string) {
	t.Helper()
	client := server.Client(t)
	await.Success(t, want, func() error {
		info, err := client.Info(t.Context(), "replication").Result()
		if err == nil && !strings.Contains(info, want) {
			return fmt.Errorf("got\n%s", info)
		}
		return err
	})
}

// A tool that reads the replication stream has no port, and may never report to the primary.
func backupIsNoReplica(t *testing.T, connect Connect) {
	s := service{primary: startServer(t)}
	s.address = servertest.NewProxy(t, s.primary.Addr())
	h := lead(t, connect, at(s.address.Addr()))
	s.blockNewConnections()

	tool := s.primary.CLI("--replica")
	must.Succeed(t, tool.Start())
	defer func() {
		_ = tool.Process.Kill()
		_ = tool.Wait()
	}()
	awaitInfo(t, s.primary, ",port=0,state=online")
	h.expectRenewal()
	time.Sleep(4 * time.Second) // until the tool looks silent
	h.expectRenewal()
}

// A restart gives the server a new replication ID, and hides that it has had replicas.
func primaryHasRestarted(t *testing.T, connect Connect) {
	s := startService(t)
	h := lead(t, connect, s.Target)
	s.spare.Kill()
	s.successor.Kill()
	restartEmpty(s.primary)
	h.expectRenewal()

	s.blockNewConnections()
	h.expectRefusal(h.renew, unconfirmed)
}

// A primary that resumes reads its replicas' old reports, and so counts them even in a partition.
func primaryWasFrozen(t *testing.T, connect Connect) {
	var err error
	wasDoubted := servertest.RepeatIfStalled(3, func() bool {
		s := startService(t)
		h := lead(t, connect, s.Target)
		s.primary.Pause()
		var renewing sync.WaitGroup
		renewing.Go(func() { _ = h.renew() })
		time.Sleep(4 * time.Second)
		s.primary.Resume()
		renewing.Wait()
		s.blockNewConnections()             // only now, because the client may have replaced its connection
		time.Sleep(1200 * time.Millisecond) // until the replicas have reported
		err = h.renew()
		if err == nil || !strings.Contains(err.Error(), unconfirmed) {
			return false
		}
		h.expectRenewal()
		return true
	})
	if !wasDoubted {
		t.Errorf("just after a freeze, Renew returned %v, want an error with %q", err, unconfirmed)
	}
}

func silentReplicaIsDropped(t *testing.T, connect Connect) {
	s := startService(t)
	s.spare.Kill()
	h := lead(t, connect, s.Target)
	s.successor.Pause()
	h.expectRefusal(h.renew, silent)
	h.expectNoRenewalFor(42 * time.Second)

	redisusers.Enter(t, "CONFIG SET repl-timeout 30", s.primary)
	awaitInfo(t, s.primary, "connected_slaves:0")
	h.expectRefusal(h.renew, silent)
	await.Success(t, "a lease for a restarted instance", newHolder(t, connect, s.Target).inOtherElection().acquire)

	s.successor.Resume()
	h.expectRenewal()
}

// The doubt must also end for a follower, which needs no confirmation until it is elected.
func replicaIsRemoved(t *testing.T, connect Connect) {
	s := startService(t)
	leader := lead(t, connect, s.Target)
	leader.lease.TTL = time.Hour
	leader.expectRenewal()
	follower := newHolder(t, connect, s.Target)
	follower.expectRefusal(follower.acquire, contract.Held.String())

	s.spare.Kill()
	awaitInfo(t, s.primary, "connected_slaves:1")
	follower.expectRefusal(follower.acquire, contract.Held.String())
	for range 25 {
		time.Sleep(5 * time.Second)
		follower.expectRefusal(follower.acquire, contract.Held.String())
	}
	time.Sleep(time.Second)
	s.blockNewConnections()
	await.Success(t, "a lease", follower.inOtherElection().acquire)
}

// The Store never moves a program's own client, so it must refuse the lease instead. It has seen no
// replica leave, because it has started after the promotion.
func electionHasMoved(t *testing.T, connect Connect) {
	s := startService(t)
	s.successor.Promote()
	awaitInfo(t, s.primary, "connected_slaves:1")
	s.moveElection(t, connect)
}

// The Store has never seen a replica. Only the server's backlog shows that there was one.
func onlyReplicaWasPromoted(t *testing.T, connect Connect) {
	s := startService(t)
	s.spare.Kill()
	s.successor.Promote()
	awaitInfo(t, s.primary, "connected_slaves:0")
	s.moveElection(t, connect)
}

// moveElection elects a leader on the old primary, and then starts a rival on the promoted replica.
func (s service) moveElection(t *testing.T, connect Connect) {
	h := lead(t, connect, s.Target)
	unmoved := h.inOtherElection()
	await.Success(t, "a lease", unmoved.acquire)

	s.address.Redirect(s.successor.Addr())
	rival := newHolder(t, connect, s.Target)
	rival.expectRefusal(rival.acquire, "verdict") // starts the quarantine
	h.expectRefusal(h.renew, "new connections lead to another primary")
	unmoved.expectRenewal()
	h.expectNoRenewalFor(time.Second)
}

// A reply from the new primary must not end the doubt about the old one, which other connections still reach.
func poolLeadsToBothPrimaries(t *testing.T, connect Connect) {
	s := startService(t)
	s.successor.Promote()
	awaitInfo(t, s.primary, "connected_slaves:1")
	h := newHolder(t, func(t *testing.T, target Target) contract.Store {
		target.OneConnection = false
		return connect(t, target)
	}, s.Target)
	await.Success(t, "a lease", h.acquire)
	old, err := h.store.Renew(t.Context(), h.lease)
	must.Succeed(t, err)
	countsOnOldPrimary := func() bool {
		state, err := h.store.Renew(t.Context(), h.lease)
		return err == nil && state.Location == old.Location
	}

	s.address.Redirect(s.successor.Addr())
	rival := newHolder(t, connect, s.Target)
	rival.expectRefusal(rival.acquire, "verdict") // starts the quarantine
	await.That(t, "the end of the lease on the old primary", func() bool { return !countsOnOldPrimary() })

	// While a renewal occupies the old connection, another call opens one to the new primary.
	redisusers.Enter(t, "CLIENT PAUSE 1000", s.primary)
	var bidding sync.WaitGroup
	bidding.Go(func() {
		time.Sleep(300 * time.Millisecond)
		_ = h.inOtherElection().acquire()
	})
	if countsOnOldPrimary() {
		t.Error("a renewal on the old primary counted again, want a refusal")
	}
	bidding.Wait()
}
