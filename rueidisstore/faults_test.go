package rueidisstore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redistest"
)

// rueidis rewords Redis errors. Permanent errors must still be recognized.
func TestF18PermanentErrorsAreRecognized(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, redistest.WithConfig("rename-command", "WAIT", ""))
	server.PermitUser("elector", "on", ">secret", "~*", "&*", "+@all", "-evalsha", "-eval")
	for wantText, try := range map[string]struct {
		options rueidis.ClientOption
		opts    []Option
	}{
		"WRONGPASS":        {rueidis.ClientOption{Username: "elector", Password: "another"}, nil},
		"lacks permission": {rueidis.ClientOption{Username: "elector", Password: "secret"}, nil},
		"no database":      {rueidis.ClientOption{SelectDB: 99}, nil},
		"does not support WAIT, which WithReplicaAcks": {rueidis.ClientOption{}, []Option{WithReplicaAcks(1)}},
	} {
		try.options.InitAddress, try.options.DisableCache, try.options.ForceSingleClient = []string{server.Addr()}, true, true
		client, err := rueidis.NewClient(try.options)
		if client != nil {
			t.Cleanup(client.Close)
			_, err = New(client, try.opts...).Read(timeoutContext(t), contract.Candidate{Key: "jobs", InfoKey: "info"})
			if permanent := (*leaderelection.ConfigurationError)(nil); !errors.As(err, &permanent) {
				t.Errorf("got error %q, want a ConfigurationError", err)
			}
		}
		if err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("got error %v, want one containing %q", err, wantText)
		}
	}
}

func timeoutContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// acquireLease acquires a lease, waiting out the quarantine of a newly started server. It extends the lease
// to an hour before it returns, so that the lease outlasts any stall of the machine.
func acquireLease(t *testing.T, store contract.Store) (renew func() error) {
	t.Helper()
	who := contract.Candidate{Key: "jobs", InfoKey: "info", ID: "leader", TTL: time.Second, Retry: time.Second}
	var lease contract.Lease
	await.Success(t, "a grant", func() error {
		bid := contract.Bid{Candidate: who, Claim: time.Now().String()}
		state, err := store.Acquire(timeoutContext(t), bid)
		if err == nil && state.Verdict != contract.Granted {
			err = errors.New(state.Verdict.String())
		}
		lease = contract.Lease{Candidate: who, Claim: bid.Claim, Term: state.Term, Since: state.Now}
		return err
	})
	lease.TTL = time.Hour
	renew = func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		state, err := store.Renew(ctx, lease)
		if err == nil && state.Verdict != contract.Granted {
			t.Errorf("Renew got %v, want granted", state.Verdict)
		}
		return err
	}
	await.Success(t, "the first renewal", renew)
	return renew
}

// A leader keeps its lease while a Cluster moves the slot to another node and back. Acknowledgments
// must come from the replicas of the current node.
func TestF20LeaseMovesWithItsSlot(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 1)
	t.Cleanup(func() { time.Sleep(time.Second) }) // a closed client can still be discovering nodes
	client := connectRecommended(t, rueidis.ClientOption{InitAddress: cluster.Options().Addrs})
	renew := acquireLease(t, New(client, WithReplicaAcks(1)))
	withoutAcks := New(client)
	for range 2 {
		cluster.MoveSlotOf("jobs", cluster.OtherPrimary("jobs"), func(moved, all int) {
			if moved == 0 || moved == all { // in between, Redis refuses scripts
				await.Success(t, "a renewal", renew)
			}
		})
		_, err := withoutAcks.Read(timeoutContext(t), contract.Candidate{Key: "jobs", InfoKey: "info"})
		must.Succeed(t, err)
	}
	at := slices.IndexFunc(cluster.Shards, func(shard []*redistest.Server) bool { return shard[0] == cluster.PrimaryOf("jobs") })
	cluster.Shards[at][1].Pause()
	defer cluster.Shards[at][1].Resume()
	if err := renew(); err == nil {
		t.Error("Renew succeeded while the replica is paused, want an error")
	}
}

func TestSingleServerClientOnAClusterIsExplained(t *testing.T) {
	t.Parallel()
	node := redistest.StartCluster(t, 2, 0).OtherPrimary("jobs")
	store := New(connect(t, rueidis.ClientOption{InitAddress: []string{node.Addr()}, ForceSingleClient: true}))
	_, err := store.Read(t.Context(), contract.Candidate{Key: "jobs"})
	if !errkind.IsRejection(err) || errkind.IsPermanent(err) || !strings.Contains(err.Error(), "use a Cluster client") {
		t.Errorf("got %v, want a temporary rejection that recommends a Cluster client", err)
	}
}
