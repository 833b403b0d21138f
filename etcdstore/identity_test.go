package etcdstore

import (
	"context"
	"crypto/rand"
	"regexp"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/register"
)

// The same cluster comes back without its latest writes, even in the same raft term. That can
// happen when a lagging member and one that lost its data directory form a majority. Every election
// may have lost a lease.
func TestF12ClusterHasLostWrites(t *testing.T) {
	t.Parallel()
	server := servertest.StartEtcd(t, 1)
	client, ctx := connect(t, server.Endpoints()), t.Context()
	store := New(client) // which remembers them as they were
	for _, key := range []string{"unknown", "remembered", "renewed", "released"} {
		leadOnce(t, store, key)
	}
	renewed, released := lead(t, store, "renewed"), lead(t, store, "released")

	setBack := server.Snapshot()
	awaitEtcd(t, client)
	leader := New(client)
	leadOnce(t, leader, "unknown")
	forgotten := lead(t, leader, "unknown")
	setBack()
	awaitEtcd(t, client)

	waits := func(key string) {
		t.Helper()
		if state, err := New(client).Acquire(ctx, bidFor(key)); err != nil || state.Verdict != contract.Quarantined {
			t.Errorf("%s: a newcomer's bid is answered %v, %v", key, state.Verdict, err)
		}
	}
	renews := func(store *Store, lease contract.Lease) {
		t.Helper()
		if state, err := store.Renew(ctx, lease); err != nil || state.Verdict != contract.Granted {
			t.Errorf("%s: the renewal is answered %v, %v", lease.Key, state.Verdict, err)
		}
	}
	waits("unknown")
	renews(leader, forgotten)

	if state, _ := store.Acquire(ctx, bidFor("remembered")); state.Verdict == contract.Granted {
		t.Error("a bid is granted for a vacancy that was seen before")
	}

	renews(store, renewed)
	if entry, err := store.etcd.Load(ctx, "renewed", register.Asker{}); err != nil || entry.Quarantine == 0 {
		t.Errorf("a renewal has begun no quarantine: %+v, %v", entry, err)
	}

	must.Succeed(t, New(client).Release(ctx, released, contract.End{})) // which reads first, and so knows the new raft term
	waits("released")
}

// Earlier versions erase the raft term or never write one. That must not delay a handover from
// them.
func TestRecordWithoutARaftTerm(t *testing.T) {
	t.Parallel()
	client := connect(t, servertest.StartEtcd(t, 1).Endpoints())
	leadOnce(t, New(client), election)
	found, err := client.Get(t.Context(), recordKey(election))
	must.Succeed(t, err)
	text := string(found.Kvs[0].Value)
	erased := regexp.MustCompile(`,"RaftTerm":\d+`).ReplaceAllString(text, "")
	if erased == text {
		t.Fatalf("there is no raft term in %s", text)
	}
	_, err = client.Put(t.Context(), recordKey(election), erased)
	must.Succeed(t, err)
	lead(t, New(client), election)
}

func bidFor(key string) contract.Bid {
	return contract.Bid{Candidate: contract.Candidate{Key: key, ID: "a", TTL: time.Hour}, Claim: rand.Text()}
}

// lead expects the lease to be granted immediately.
func lead(t *testing.T, store *Store, key string) contract.Lease {
	t.Helper()
	bid := bidFor(key)
	state, err := store.Acquire(t.Context(), bid)
	if err != nil || state.Verdict != contract.Granted {
		t.Fatalf("%s: the bid is answered %v, %v", key, state.Verdict, err)
	}
	return contract.Lease{Candidate: bid.Candidate, Claim: bid.Claim, Term: state.Term}
}

// awaitEtcd returns when the client has connected again.
func awaitEtcd(t *testing.T, client *clientv3.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := client.Get(ctx, election)
	must.Succeed(t, err)
}
