package redisfacts

import (
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/testenv"
)

// noID is the value of master_replid2 on a server that has no previous replication ID.
var noID = strings.Repeat("0", 40)

// identity holds the IDs in a server's INFO.
type identity struct{ run, replication, previous string }

func (s *server) identity() identity {
	s.t.Helper()
	return identity{
		run:         s.info("run_id"),
		replication: s.info("master_replid"),
		previous:    s.info("master_replid2"),
	}
}

// wantNewReplicationID checks that the replication ID has changed and the run ID has not.
func (s *server) wantNewReplicationID(before identity, previous string) {
	s.t.Helper()
	got := s.identity()
	if got.replication == before.replication {
		s.t.Errorf("got the replication ID %q again, want a new one", got.replication)
	}
	if got.previous != previous {
		s.t.Errorf("got master_replid2 %q, want %q", got.previous, previous)
	}
	if got.run != before.run {
		s.t.Errorf("got the run ID %q, want it to remain %q", got.run, before.run)
	}
}

func TestPromotionClosesLinkAndChangesReplicationID(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	ofPrimary := primary.identity()
	ofReplica := replica.identity()
	replica.Promote()

	eventually(t, "the link to close", func() bool { return primary.info("connected_slaves") == "0" })
	replica.wantNewReplicationID(ofReplica, ofPrimary.replication)
	if got := primary.identity(); got != ofPrimary {
		t.Errorf("the old primary has the IDs %+v, want them to remain %+v", got, ofPrimary)
	}
}

func TestRestartChangesReplicationIDAndRunID(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, _ := startPair(t)
	primary.SaveSnapshot() // the snapshot contains the replication ID
	before := primary.identity()
	primary.RestartFromSnapshot()

	got := primary.identity()
	if got.run == before.run || got.replication == before.replication {
		t.Errorf("got the IDs %+v, want a run ID and a replication ID other than in %+v", got, before)
	}
	if got.previous != before.replication {
		t.Errorf("got master_replid2 %q, want the snapshot's ID %q", got.previous, before.replication)
	}
}

func TestOnlyFirstReplicaChangesReplicationID(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary := start(t)
	before := primary.identity()
	start(t).Follow(primary.Server)
	primary.wantNewReplicationID(before, noID)

	before = primary.identity()
	start(t).Follow(primary.Server)
	if got := primary.identity(); got != before {
		t.Errorf("got the IDs %+v after a second replica, want them to remain %+v", got, before)
	}
}

func TestExpiryOfBacklogChangesReplicationID(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	primary, replica := startPair(t)
	before := primary.identity()
	primary.do("CONFIG", "SET", "repl-backlog-ttl", "1")
	replica.Kill()

	eventually(t, "the backlog to expire", func() bool { return primary.info("repl_backlog_active") == "0" })
	primary.wantNewReplicationID(before, noID)
}
