package doctor

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"example.com/leaderelection"
	eventually "example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/redisstore"
)

// An election goes on beside it as if nothing happened.
func TestRunningElectionIsNotDisturbed(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	first := newTarget(Options{Client: server.Client(t), Config: config()})
	first.own = lock
	_, err := first.rehearse(t.Context()) // or the election would wait for a LockTTL on this new server
	must.Succeed(t, err)
	config := config()
	config.InstanceID = "leader"
	election, err := leaderelection.New(redisstore.New(server.Client(t)), &config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	stopped := make(chan error, 1)
	go func() { stopped <- election.Start(t.Context()) }()
	defer func() { _ = election.Stop(); <-stopped }()
	eventually.That(t, "a leader", election.IsLeader)
	term := election.Term()

	found := examine(t, server.Client(t))

	found.allAreOK()
	found.is("election", OK, `"leader"`)
	if !election.IsLeader() || election.Term() != term {
		t.Error("the leader leads no more")
	}
}

// What is tried lies beside the election, whatever that is called: in its slot, and where
// an ACL permits it, but under none of its names.
func TestOwnElectionLiesBesideTheRealOne(t *testing.T) {
	t.Parallel()
	client := nobody(t)
	for _, name := range []string{"jobs:lock", "a}b", "{}", "", "{app}:lock", "{app}", "a b", "{7}a}b"} {
		e := newTarget(Options{Client: client, Config: leaderelection.Config{RedisKeyName: name}})
		own := redisregister.NamesOf(e.own)
		for _, key := range append(own.Keys(), own.Events) {
			if redisregister.SlotOf(key) != redisregister.SlotOf(name) {
				t.Errorf("%q: %q lies in another slot", name, key)
			}
			if !strings.HasPrefix(key, e.names.Events) || slices.Contains(e.names.Keys(), key) || key == e.names.Events {
				t.Errorf("%q: %q is not beside its keys and channels", name, key)
			}
		}
	}
}

// Ctrl-C in the middle leaves nothing either. On a new server, an election waits for a TTL of 100 ms.
func TestInterruptionLeavesNothing(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	e := newTarget(Options{Client: server.Client(t), Config: config()})
	must.Succeed(t, e.find(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), leaderelection.MinLockTTL/2)
	defer cancel()
	r := Result{Status: OK}
	if permissions(ctx, e, &r); r.Status == OK {
		t.Errorf("it was not interrupted: %+v", r)
	}
	if left := server.Client(t).Keys(t.Context(), "*").Val(); len(left) != 0 {
		t.Errorf("it leaves %q behind", left)
	}
}
