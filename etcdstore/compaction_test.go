//go:build linux || darwin

package etcdstore

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/compaction"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

// agedKV adds to the revisions of a real etcd, which would take minutes to reach them, and counts
// the linearizable reads at its first revision. A proxy could answer others from its cache.
type agedKV struct {
	etcdserverpb.KVClient
	age    atomic.Int64
	checks atomic.Int64
}

func (kv *agedKV) Txn(ctx context.Context, request *etcdserverpb.TxnRequest, opts ...grpc.CallOption) (*etcdserverpb.TxnResponse, error) {
	reply, err := kv.KVClient.Txn(ctx, request, opts...)
	if err == nil {
		reply.Header.Revision += kv.age.Load()
	}
	return reply, err
}

func (kv *agedKV) Range(ctx context.Context, request *etcdserverpb.RangeRequest, opts ...grpc.CallOption) (*etcdserverpb.RangeResponse, error) {
	if request.Revision == 1 && !request.Serializable {
		kv.checks.Add(1)
	}
	return kv.KVClient.Range(ctx, request, opts...)
}

// The store has only the role that the manual lists.
func TestWarningIfEtcdNeverCompacts(t *testing.T) {
	t.Parallel()
	endpoints := servertest.StartEtcd(t, 1).Endpoints()
	requireLogins(t, endpoints)
	client := login(t, endpoints, "scheduler")
	kv := &agedKV{KVClient: clientv3.RetryKVClient(client)}
	client.KV = clientv3.NewKVFromKVClient(kv, client)
	store := New(client)
	warning := func() string {
		who := contract.Candidate{Key: "jobs", ID: "a", TTL: short}
		state, err := store.Acquire(t.Context(), contract.Bid{Candidate: who, Claim: "a"})
		must.Succeed(t, err)
		if (state.WarningKind == contract.WarningMaintenance) != (state.Warning == compaction.Warning) {
			t.Errorf("got the kind %d for the warning %q, want WarningMaintenance exactly for the one about compaction", state.WarningKind, state.Warning)
		}
		return state.Warning
	}
	expect := func(when, want string, checks int64) {
		t.Helper()
		await.That(t, "the right warning "+when, func() bool { return warning() == want })
		if got := warning(); got != want || kv.checks.Load() != checks {
			t.Errorf("%s: got the warning %q after %d checks, want %q after %d", when, got, kv.checks.Load(), want, checks)
		}
	}
	skipAnHour := func() {
		check := &store.etcd.compaction
		check.mu.Lock()
		defer check.mu.Unlock()
		check.started = check.started.Add(-time.Hour)
	}

	expect("on a new cluster", "", 0)
	kv.age.Store(compaction.ManyRevisions)
	expect("on an old cluster", compaction.Warning, 1)

	root := login(t, endpoints, "root")
	reply, err := root.Put(t.Context(), "other", "client")
	must.Succeed(t, err)
	_, err = root.Compact(t.Context(), reply.Header.Revision)
	must.Succeed(t, err)
	skipAnHour()
	expect("after a compaction", "", 2)
	skipAnHour()
	expect("an hour after the compaction", "", 2)
}
