//go:build unix

package doctor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/compaction"
	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

func TestEtcdMemberThatReachesNoPeerIsNamed(t *testing.T) {
	t.Parallel()
	members := servertest.StartEtcd(t, 2).Members
	store, err := stores.Location{URL: "etcd://" + members[0].Addr()}.Open()
	must.Succeed(t, err)
	defer store.Close()

	members[1].Kill()
	eventually.That(t, "the doctor to name the member", func() bool {
		r := Result{Status: OK}
		judgeMembers(&r, listMembers(t.Context(), store.Backend().(stores.Etcd).Client, time.Second))
		return strings.HasSuffix(r.Found, "cut off: "+members[0].Addr())
	})
}

// agedKV adds to the revisions of a real etcd, which would take minutes to reach them.
type agedKV struct{ clientv3.KV }

func (kv agedKV) Get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if clientv3.OpGet(key, opts...).IsSerializable() {
		return nil, errors.New("got a serializable read, which a proxy could answer from its cache")
	}
	reply, err := kv.KV.Get(ctx, key, opts...)
	if err == nil {
		reply.Header.Revision += compaction.ManyRevisions
	}
	return reply, err
}

func TestEtcdThatNeverCompactsIsReported(t *testing.T) {
	t.Parallel()
	url := "etcd://" + servertest.StartEtcd(t, 1).Members[0].Addr()
	store, err := stores.Location{URL: url}.Open()
	must.Succeed(t, err)
	defer store.Close()
	client := store.Backend().(stores.Etcd).Client
	expectWhenOld := func(status Status, found string) (r Result) {
		t.Helper()
		r.Status = OK
		checkCompaction(t.Context(), &r, agedKV{client})
		if r.Status != status || !strings.Contains(r.Found, found) {
			t.Errorf("got %+v, want %s and %q", r, status, found)
		}
		return r
	}

	open := func() (Store, func(), error) { return store, func() {}, nil }
	options := Options{Open: open, Config: config()}
	examineWith(t, options, ignoreProgress).expect("compaction", OK, "expected if it has --auto-compaction-retention")
	remedy := expectWhenOld(Warn, "never compacted its history, and unless it does").Remedy
	if !strings.Contains(remedy, "--auto-compaction-retention") || !strings.Contains(remedy, "--auto-compaction-mode") {
		t.Errorf("got the remedy %q, want it to name both settings", remedy)
	}

	reply, err := client.Put(t.Context(), "other", "client")
	must.Succeed(t, err)
	_, err = client.Compact(t.Context(), reply.Header.Revision)
	must.Succeed(t, err)
	expectWhenOld(OK, "has compacted")
}

func TestOnlyTheWarningAboutCompactionIsLeftToItsCheck(t *testing.T) {
	for kind, want := range map[contract.WarningKind]string{0: "text", contract.WarningRecordLost: "text", contract.WarningMaintenance: ""} {
		if got := withoutOwnCheck(contract.State{Warning: "text", WarningKind: kind}); got != want {
			t.Errorf("for the kind %d, got the warning %q, want %q", kind, got, want)
		}
	}
}
