//go:build linux || darwin

package clientfaults

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
)

const (
	settleTime     = 7 * time.Second  // lets the connection pools reach their steady state
	window         = 25 * time.Second // from the start of the fault
	sampleInterval = 100 * time.Millisecond
)

// An outcome is what happened to all elections of one client.
type outcome struct {
	lostTerms  int
	leaderless time.Duration // the mean of the elections
	twoLeaders time.Duration // the sum of the elections
}

// A pair is an election with two instances, each of which has its own connections.
type pair struct {
	client client
	key    string
	first  instance
	second atomic.Pointer[instance] // may start during the sampling
	terms  [2]int64                 // at the last sample
}

// measure runs the clients' elections through the fault, and returns the outcomes by client name.
func measure(d *deployment, f fault, clients []client) map[string]outcome {
	pairs := startLeaders(d, clients)
	if f.prepare != nil {
		f.prepare(d)
	}
	if !f.lateFollowers {
		startFollowers(d, pairs)
	}
	time.Sleep(settleTime)

	outcomes := make(map[string]outcome)
	var sampling sync.WaitGroup
	start := time.Now()
	sampling.Go(func() {
		for last := start; last.Sub(start) < window; time.Sleep(sampleInterval) {
			now := time.Now()
			for _, p := range pairs {
				outcomes[p.client.name] = p.sample(outcomes[p.client.name], now.Sub(last))
			}
			last = now
		}
	})
	f.inject(d)
	d.t.Logf("the fault took %.1fs", time.Since(start).Seconds())
	if f.lateFollowers {
		startFollowers(d, pairs)
	}
	sampling.Wait()
	return outcomes
}

func startLeaders(d *deployment, clients []client) []*pair {
	pairs := make([]*pair, 0, *elections*len(clients))
	for i := range *elections {
		for _, c := range clients {
			key := fmt.Sprintf("%s%s-%d", firstShardTag, c.name, i)
			pairs = append(pairs, &pair{client: c, key: key, first: c.start(d, key)})
		}
		time.Sleep(leaderelection.DefaultHeartbeatInterval / time.Duration(*elections)) // spreads the renewals
	}
	for _, p := range pairs {
		await.That(d.t, "a leader of "+p.key, func() bool { return p.first() != 0 })
	}
	return pairs
}

func startFollowers(d *deployment, pairs []*pair) {
	for _, p := range pairs {
		p.second.Store(new(p.client.start(d, p.key)))
	}
}

// sample adds what has happened since the last sample to o.
func (p *pair) sample(o outcome, elapsed time.Duration) outcome {
	terms := [2]int64{p.first()}
	if second := p.second.Load(); second != nil {
		terms[1] = (*second)()
	}
	for i, last := range p.terms {
		if last != 0 && last != terms[i] {
			o.lostTerms++
		}
	}
	p.terms = terms

	switch {
	case terms[0] == 0 && terms[1] == 0:
		o.leaderless += elapsed / time.Duration(*elections)
	case terms[0] != 0 && terms[1] != 0 && p.first() == terms[0]: // rules out a handover between the reads
		o.twoLeaders += elapsed
	}
	return o
}
