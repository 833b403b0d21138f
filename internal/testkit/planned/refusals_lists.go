package planned

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redisusers"
	"example.com/leaderelection/internal/testkit/servertest"
)

// This file tests how a Store reads what the sentinels say about the primary and its replicas.

var listRefusals = []refusal{
	{name: "the sentinels list a backup", run: sentinelsListABackup},
	{name: "the replicas are not announced", run: replicasAreUnannounced},
	{name: "the sentinels spell the primary differently", run: primaryHasTwoSpellings},
	{name: "the sentinels confirm a full primary", run: sentinelsConfirmAFullPrimary},
	{name: "a replica is never forgotten", run: replicaIsNeverForgotten},
}

// The sentinels list a tool that reads the replication stream for good.
func sentinelsListABackup(t *testing.T, connect Connect) {
	s := startSentinels(t)
	tool := s.Servers[0].CLI("--replica")
	must.Succeed(t, tool.Start())
	stopTool := func() {
		_ = tool.Process.Kill()
		_ = tool.Wait()
	}
	defer stopTool()
	for _, sentinel := range s.Monitors() {
		awaitSentinelInfo(t, sentinel, "slaves=3")
	}
	stopTool()

	h := lead(t, connect, s.through(0))
	s.Monitors()[1].Kill()
	s.Monitors()[2].Kill()
	time.Sleep(time.Second) // until any earlier check is too old to be shared
	h.expectRenewal()
}

// Sentinel promotes such a replica although SENTINEL REPLICAS omits it.
func replicasAreUnannounced(t *testing.T, connect Connect) {
	s := startSentinels(t)
	redisusers.Enter(t, "CONFIG SET replica-announced no", s.Servers[1:]...)
	sentinel := s.Monitors()[0].Client(t)
	await.That(t, "an empty list of replicas", func() bool {
		listed, err := sentinel.Do(t.Context(), "SENTINEL", "REPLICAS", s.Options().MasterName).Slice()
		return err == nil && len(listed) == 0
	})
	s.expectNoLeaseOnTheOldSide(connect)
}

// One sentinel knows the primary by an address that the instances cannot use.
func primaryHasTwoSpellings(t *testing.T, connect Connect) {
	s := startSentinels(t)
	name := s.Options().MasterName
	alias := servertest.NewProxy(t, s.Servers[0].Addr())
	_, port, _ := net.SplitHostPort(alias.Addr())
	redisusers.Enter(t, fmt.Sprintf("SENTINEL REMOVE %[1]s\nSENTINEL MONITOR %[1]s 127.0.0.1 %s 2", name, port), s.Monitors()[1])
	awaitSentinelInfo(t, s.Monitors()[1], "slaves=2,sentinels=3")
	h := lead(t, connect, s.through(0))
	alias.Redirect("127.0.0.1:1")

	s.Servers[2].Kill()
	s.Monitors()[2].Kill()
	awaitInfo(t, s.Servers[0], "connected_slaves:1")
	h.expectRenewal()
	var err error
	wasRenewed := servertest.RepeatIfStalled(5, func() bool {
		for range 10 { // either sentinel can answer first
			err = h.renew()
			if err != nil {
				return false
			}
		}
		return true
	})
	if !wasRenewed {
		t.Errorf("Renew returned %v, want the two sentinels to confirm the primary", err)
	}
}

// The sentinels name the primary's process, so a lease needs no new connection to it.
func sentinelsConfirmAFullPrimary(t *testing.T, connect Connect) {
	s := startSentinels(t)
	h := lead(t, connect, s.through(0))
	s.Servers[2].Kill()
	awaitInfo(t, s.Servers[0], "connected_slaves:1")
	admin := s.Servers[0].Client(t)
	await.Success(t, "a renewal at maxclients", func() error {
		must.Succeed(t, admin.ConfigSet(t.Context(), "maxclients", "10000").Err())
		h.expectRenewal()
		time.Sleep(time.Second) // lets a search find the run ID
		must.Succeed(t, admin.ConfigSet(t.Context(), "maxclients", "1").Err())
		time.Sleep(100 * time.Millisecond) // until any earlier check is too old to be shared
		return h.renew()
	})
}

// A replica or a sentinel that has been down for long can still vote or be promoted as soon as it
// returns, even during a partition. Forgetting either would then give two leaders.
func replicaIsNeverForgotten(t *testing.T, connect Connect) {
	s := startSentinels(t)
	h := lead(t, connect, s.through(0))
	s.Servers[2].Kill()
	s.Monitors()[2].Kill()
	awaitInfo(t, s.Servers[0], "connected_slaves:1")
	h.expectRenewal()

	warnings := 0
	for range 26 {
		time.Sleep(5 * time.Second)
		await.Success(t, "a renewal", func() error {
			state, err := h.store.Renew(t.Context(), h.lease)
			if strings.Contains(state.Warning, "SENTINEL RESET") {
				warnings++
			}
			return err
		})
	}
	if warnings != 1 {
		t.Errorf("got %d warnings about the missing replica, want 1", warnings)
	}

	s.Monitors()[1].Kill()
	h.expectRefusal(h.renew, "only 1 of 3 sentinels")
}
