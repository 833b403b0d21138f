package bench

import (
	"context"
	"log/slog"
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

// candidate takes part in an election until ctx ends. Each time it has become the leader, it
// calls elected. It leads until leads ends, which is the ctx that its user's work would have.
type candidate func(ctx context.Context, s checker.Settings, elected func(leads context.Context)) error

// oursIn is this library.
func oursIn(ctx context.Context, store contract.Store, s checker.Settings, elected func(context.Context)) error {
	election, err := leaderelection.New(store, &leaderelection.Config{
		RedisKeyName:      s.Key,
		RedisInfoKeyName:  s.InfoKey(),
		LockTTL:           s.TTL,
		HeartbeatInterval: s.Heartbeat,
		RetryInterval:     s.Retry,
		InstanceID:        s.ID,
	}, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	return election.Lead(ctx, func(leads context.Context) error {
		elected(leads)
		<-leads.Done()
		return nil
	})
}

// rueidislocks is used as its README says: KeyMajority 1 for one Redis, NoLoopTracking for
// Redis 7.0.5 and newer. With the default of TryNextAfter, 20 ms, a busy machine sometimes had no
// next leader for a minute.
func rueidislocks(ctx context.Context, s checker.Settings, elected func(context.Context)) error {
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption:   rueidis.ClientOption{InitAddress: []string{s.URL}},
		KeyMajority:    1,
		NoLoopTracking: true,
		KeyValidity:    s.TTL,
		ExtendInterval: s.Heartbeat,
		TryNextAfter:   s.Heartbeat,
	})
	if err != nil {
		return err
	}
	defer locker.Close()
	for ; ctx.Err() == nil; sleep(ctx, s.Retry) {
		leads, release, err := locker.WithContext(ctx, s.Key) // waits until the lock is free
		if err != nil {
			continue
		}
		elected(leads)
		<-leads.Done()
		release()
	}
	return nil
}

// setNXLoop is what many write themselves. It is the "Correct implementation with a single
// instance" of https://redis.io/docs/latest/develop/use/patterns/distributed-locks/, with
// go-redis as that is by default.
func setNXLoop(ctx context.Context, s checker.Settings, elected func(context.Context)) error {
	client := redis.NewClient(&redis.Options{Addr: s.URL})
	defer client.Close()
	// ifMine executes a command on the lock. If another one has it, go-redis makes an error of the nil.
	ifMine := func(command string, args ...any) error {
		script := `if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("` + command + `", KEYS[1], unpack(ARGV, 2)) end`
		return client.Eval(context.WithoutCancel(ctx), script, []string{s.Key}, append([]any{s.ID}, args...)...).Err()
	}
	for ; ctx.Err() == nil; sleep(ctx, s.Retry) {
		if client.SetArgs(ctx, s.Key, s.ID, redis.SetArgs{Mode: "NX", TTL: s.TTL}).Err() != nil {
			continue // another one has it
		}
		leads, lost := context.WithCancel(ctx)
		elected(leads)
		for sleep(leads, s.Heartbeat); leads.Err() == nil; sleep(leads, s.Heartbeat) {
			if ifMine("PEXPIRE", s.TTL.Milliseconds()) != nil {
				lost()
			}
		}
		lost()
		_ = ifMine("DEL")
	}
	return nil
}

// clientGo is Kubernetes's own election, used as its example does: ReleaseOnCancel, and
// durations in the proportion of 15 s, 10 s and 2 s. The example exits when it has lost; here
// a new elector follows.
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

// leasesAt is for the API server of startLeases.
func leasesAt(address string) *client.Config {
	return &client.Config{Host: "https://" + address, TLSClientConfig: client.TLSClientConfig{Insecure: true}, QPS: -1}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
