package bench

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
	client "k8s.io/client-go/rest"
	k8s "k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/checker"
)

// candidate participates in an election until ctx is canceled. Each time it becomes the leader, it
// calls elected with the context that the user's work would get, which is canceled when the term
// ends.
type candidate func(ctx context.Context, s checker.Settings, elected func(termCtx context.Context)) error

// runOurs runs a candidate of this library on store. An ID of the form NAME@HOST sets its host name.
func runOurs(ctx context.Context, store contract.Store, s checker.Settings, elected func(context.Context)) error {
	_, host, _ := strings.Cut(s.ID, "@")
	election, err := leaderelection.New(store, &leaderelection.Config{
		RedisKeyName:      s.Key,
		RedisInfoKeyName:  s.InfoKey(),
		LockTTL:           s.TTL,
		HeartbeatInterval: s.Heartbeat,
		RetryInterval:     s.Retry,
		InstanceID:        s.ID,
		Hostname:          host,
	}, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	return election.Lead(ctx, func(termCtx context.Context) error {
		elected(termCtx)
		<-termCtx.Done()
		return nil
	})
}

// newLocker returns a rueidislock client, configured as its README says: KeyMajority 1 for a
// single Redis, and NoLoopTracking for Redis 7.0.5 and later. TryNextAfter is raised because with
// the default of 20 ms, a busy machine sometimes had no new leader for a minute.
func newLocker(s checker.Settings) (rueidislock.Locker, error) {
	return rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption:   rueidis.ClientOption{InitAddress: []string{s.URL}},
		KeyMajority:    1,
		NoLoopTracking: true,
		KeyValidity:    s.TTL,
		ExtendInterval: s.Heartbeat,
		TryNextAfter:   s.Heartbeat,
	})
}

// rueidislocks runs a rueidislock candidate.
func rueidislocks(ctx context.Context, s checker.Settings, elected func(context.Context)) error {
	locker, err := newLocker(s)
	if err != nil {
		return err
	}
	defer locker.Close()
	return onLocker(locker)(ctx, s, elected)
}

func onLocker(locker rueidislock.Locker) candidate {
	return func(ctx context.Context, s checker.Settings, elected func(context.Context)) error {
		for ; ctx.Err() == nil; sleep(ctx, s.Retry) {
			termCtx, release, err := locker.WithContext(ctx, s.Key) // waits until the lock is free
			if err != nil {
				continue
			}
			elected(termCtx)
			<-termCtx.Done()
			release()
		}
		return nil
	}
}

// setNXLoop runs the lock that many programs implement themselves: the "Correct implementation with
// a single instance" from https://redis.io/docs/latest/develop/use/patterns/distributed-locks/,
// with the default go-redis options.
func setNXLoop(ctx context.Context, s checker.Settings, elected func(context.Context)) error {
	client := redis.NewClient(&redis.Options{Addr: s.URL})
	defer client.Close()
	return setNXLoopOn(client)(ctx, s, elected)
}

func setNXLoopOn(client *redis.Client) candidate {
	return func(ctx context.Context, s checker.Settings, elected func(context.Context)) error {
		// ifOwner runs a command on the lock if this candidate holds it. Otherwise the script returns
		// nil, which go-redis reports as an error.
		ifOwner := func(command string, args ...any) error {
			script := `if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("` + command + `", KEYS[1], unpack(ARGV, 2)) end`
			return client.Eval(context.WithoutCancel(ctx), script, []string{s.Key}, append([]any{s.ID}, args...)...).Err()
		}
		for ; ctx.Err() == nil; sleep(ctx, s.Retry) {
			if client.SetArgs(ctx, s.Key, s.ID, redis.SetArgs{Mode: "NX", TTL: s.TTL}).Err() != nil {
				continue // another candidate holds the lock
			}
			termCtx, lost := context.WithCancel(ctx)
			elected(termCtx)
			for sleep(termCtx, s.Heartbeat); termCtx.Err() == nil; sleep(termCtx, s.Heartbeat) {
				if ifOwner("PEXPIRE", s.TTL.Milliseconds()) != nil {
					lost()
				}
			}
			lost()
			_ = ifOwner("DEL")
		}
		return nil
	}
}

// clientGo runs Kubernetes's own leader election as its example does, with ReleaseOnCancel and
// durations in the ratio 15:10:2. The example exits when it loses the lease, but clientGo starts a
// new elector.
func clientGo(ctx context.Context, s checker.Settings, elected func(context.Context)) error {
	renewDeadline := s.TTL * 2 / 3
	lock, err := resourcelock.NewFromKubeconfig(resourcelock.LeasesResourceLock, "default", s.Key,
		resourcelock.ResourceLockConfig{Identity: s.ID}, leasesAt(s.URL), renewDeadline)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		elector, err := k8s.NewLeaderElector(k8s.LeaderElectionConfig{
			Lock:            lock,
			LeaseDuration:   s.TTL,
			RenewDeadline:   renewDeadline,
			RetryPeriod:     s.Retry,
			ReleaseOnCancel: true,
			Callbacks: k8s.LeaderCallbacks{
				OnStartedLeading: elected,
				OnStoppedLeading: func() {},
			},
		})
		if err != nil {
			return err
		}
		elector.Run(ctx)
	}
	return nil
}

// leasesAt returns the client configuration for the API server that startLeases starts.
func leasesAt(address string) *client.Config {
	return &client.Config{Host: "https://" + address, TLSClientConfig: client.TLSClientConfig{Insecure: true}, QPS: -1}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
