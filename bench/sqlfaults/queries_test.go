//go:build linux || darwin

package sqlfaults

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
)

// lookups is one instance that asks for the leaders of a few elections, 20 times a second, while the
// server freezes for less than a lookup's timeout. No lookup may fail.
type lookups struct{ stall time.Duration }

func (w lookups) run(d *database, c client) error {
	in := d.newInstance(c)
	names := numbered("asked", 8)
	errs := make([]error, 200)
	var running sync.WaitGroup
	running.Go(func() {
		settle()
		d.server.Pause()
		time.Sleep(w.stall)
		d.server.Resume()
	})
	for i := range errs {
		election := in.election(names[i%len(names)])
		running.Go(func() { _, errs[i] = election.GetLeaderID() })
		time.Sleep(50 * time.Millisecond)
	}
	running.Wait()
	failures := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(failures) > 0 {
		return fmt.Errorf("%d lookups failed, want none: %w", len(failures), failures[0])
	}
	return nil
}

// newFollowers is one instance that joins many elections at once. Its leases are short, so that a bid
// lists a follower for less time than a watch does. Each follower must stay among the candidates.
type newFollowers struct{ elections int }

func (w newFollowers) run(d *database, c client) error {
	const priority = 5
	names := numbered("followed", w.elections)
	if err := d.newRival().campaign(names).awaitAll(setupTimeout); err != nil {
		return fmt.Errorf("starting the rival: %w", err)
	}
	in := d.newInstance(c)
	for _, name := range names {
		config := in.config(name)
		config.LockTTL = 3 * time.Second
		config.HeartbeatInterval = time.Second
		config.RetryInterval = time.Second
		election, err := leaderelection.New(in.store, config, leaderelection.WithPriority(priority), in.logger())
		must.Succeed(d, err)
		in.start(election.Start)
	}
	time.Sleep(2 * time.Second)

	isFollower := func(candidate contract.MemberEntry) bool { return candidate.Priority == priority }
	missed := map[string]bool{}
	for end := time.Now().Add(12 * time.Second); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		for _, name := range names {
			found, err := d.direct.Inspect(d.Context(), name, 0)
			must.Succeed(d, err)
			if !slices.ContainsFunc(found.Members, isFollower) {
				missed[name] = true
			}
		}
	}
	if len(missed) > 0 {
		return fmt.Errorf("%d of %d followers were not always listed with their priority, want none", len(missed), w.elections)
	}
	return nil
}
