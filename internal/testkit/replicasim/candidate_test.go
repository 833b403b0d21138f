package replicasim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
	"example.com/leaderelection/internal/hooks"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/internal/timing"
	"example.com/leaderelection/register"
)

// electionNames hash to slots below ownSlots.
var electionNames = []string{"b", "f"}

// An instance is a process with one client and one Store, which its candidates share.
type instance struct {
	*client
	store   *register.Store
	running context.Context
	stop    context.CancelFunc
}

func (r *run) newInstance(zone, acks int) *instance {
	r.processes++
	i := &instance{client: r.newClient(host{name: fmt.Sprint("instance", r.processes), zone: zone})}
	i.requiredAcks = acks
	i.store = register.New(redisregister.New(i.client, redisregister.WithReplicaAcks(acks)))
	i.running, i.stop = context.WithCancel(r.ctx)
	r.instances = append(r.instances, i)
	r.logf("%s starts in zone %d, with %s and %d acknowledgments", i.name, zone, i.describe(), acks)
	return i
}

// drawAcks returns how many acknowledgments a new instance requires.
func (r *run) drawAcks() int {
	if r.chance(r.plainClients) {
		return 0
	}
	return r.acks
}

// join starts an instance that campaigns in all elections of the run.
func (r *run) join(zone int) {
	r.facts.lastHandover = r.now
	i := r.newInstance(zone, r.drawAcks())
	for _, name := range electionNames[:r.elections] {
		i.campaign(name, nil)
	}
}

// A candidate bids, renews and releases with the waits of an Election, but makes one call at a time.
// An Election also sends calls in parallel, whose order within one instant no seed could determine.
type candidate struct {
	*instance
	timing.Policy
	bid       contract.Bid
	task      *task         // nil for a service
	active    time.Duration // when its call started, or got its last response
	lastError string        // a repeated refusal is logged only once
}

type candidateKey struct{}

func (i *instance) newCandidate(election string, t *task) *candidate {
	c := &candidate{instance: i, Policy: i.policy(), task: t}
	c.Random = func(n time.Duration) time.Duration { return c.noise(n, c.clock(), c.name, election) }
	c.bid.Candidate = contract.Candidate{Key: election, ID: i.name, TTL: c.TTL, Retry: c.Retry}
	if t != nil {
		c.bid.Job.Per = 24 * time.Hour
	}
	return c
}

func (i *instance) campaign(election string, t *task) {
	c := i.newCandidate(election, t)
	i.candidates.Go(func() {
		wait := c.Random(time.Millisecond)
		for attempt, failures := 0, 0; c.sleep(wait); attempt++ {
			c.bid.Claim = fmt.Sprint(i.name, election, "-", attempt)
			sent := c.clock()
			state, err := c.call(c.TTL, func(ctx context.Context) (contract.State, error) { return c.store.Acquire(ctx, c.bid) })
			switch {
			case err != nil:
				failures++
				c.release(contract.Lease{Candidate: c.bid.Candidate, Claim: c.bid.Claim}, contract.End{Reason: contract.ReasonUnused})
				wait = c.Backoff(failures)
				continue
			case state.Verdict == contract.Done:
				return
			case state.Verdict == contract.Granted:
				c.lead(contract.Lease{Candidate: c.bid.Candidate, Claim: c.bid.Claim, Term: state.Term, Since: state.Now}, sent)
				wait = c.FormerLeaderDelay()
			default:
				wait = c.FollowerWait(state.Remaining, 0)
			}
			failures = 0
			if t != nil && t.isDone {
				return
			}
		}
	})
}

// lead renews a lease until it is lost, the instance stops, or the task is done.
func (c *candidate) lead(lease contract.Lease, sent time.Duration) {
	left := func() time.Duration { return sent + c.TTL - c.Margin - c.clock() }
	if left() <= 0 {
		c.release(lease, contract.End{Reason: contract.ReasonUnused})
		return
	}
	c.startTask()
	for wait := c.Random(c.Heartbeat); ; {
		if c.task != nil && c.task.ends <= c.clock()+min(wait, left()) {
			c.finishTask(lease)
			return
		}
		if !c.sleep(min(wait, left())) {
			c.release(lease, contract.End{Reason: contract.ReasonStopped})
			return
		}
		if left() <= 0 {
			c.loseTerm("its lease has expired")
			return
		}
		renewed := c.clock()
		state, err := c.call(left(), func(ctx context.Context) (contract.State, error) { return c.store.Renew(ctx, lease) })
		switch {
		case err != nil:
			wait = c.RenewalRetry(max(left(), 1))
		case state.Verdict == contract.Granted:
			sent = renewed
			wait = renewed + c.Heartbeat - c.clock()
		default:
			c.loseTerm(fmt.Sprint("the store answers ", state.Verdict))
			return
		}
	}
}

// sleep reports whether the instance is still running afterward.
func (c *candidate) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-c.running.Done():
		time.Sleep(c.Random(time.Millisecond)) // separates the instance's candidates
	case <-timer.C:
	}
	return c.running.Err() == nil
}

// call makes one call of the Store, and enters its result in the ledger.
func (c *candidate) call(timeout time.Duration, do func(context.Context) (contract.State, error)) (contract.State, error) {
	ctx := context.WithValue(context.Background(), hooks.MarginKey{}, c.Margin)
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, candidateKey{}, c), timeout)
	defer cancel()
	sent := c.clock()
	c.active = sent
	state, err := do(ctx)
	c.separate()

	c.lock()
	defer c.unlock()
	switch {
	case err == nil:
		c.bid.SeenTerm = max(c.bid.SeenTerm, state.Term)
		if state.Verdict == contract.Granted {
			c.lastError = ""
			c.accept(lease{holder: c.instance, election: c.bid.Key, sent: sent, evidence: c.seen.latest[c.bid.Key]})
		}
	case refusalIn(err) != "":
		if c.lastError != refusalIn(err) {
			c.lastError = refusalIn(err)
			c.logf("%s refuses a lease in %s: %s", c.name, c.bid.Key, c.lastError)
		}
		c.checkRefusal(c.instance, sent)
	}
	return state, err
}

// refusalIn returns the reason for which a lease does not count, or "" for any other error.
func refusalIn(err error) string {
	rejection, isRejection := errors.AsType[*errkind.RejectionError](err)
	switch {
	case isRejection && errors.Is(err, errkind.ErrUnconfirmed):
		return rejection.Problem
	case strings.Contains(err.Error(), "too few replicas"):
		return err.Error()
	default:
		return ""
	}
}

// separate moves a candidate that has waited for a check to an instant of its own. Other candidates may
// have waited for the same check, and the seed does not determine their order.
func (c *candidate) separate() {
	if c.clock() != c.active {
		time.Sleep(1 + c.Random(100*time.Microsecond))
		c.active = c.clock()
	}
}

func (c *candidate) release(lease contract.Lease, end contract.End) (succeeded bool) {
	c.lock()
	c.endLease(c.instance, lease.Key)
	c.unlock()
	_, err := c.call(c.WithdrawalTimeout(), func(ctx context.Context) (contract.State, error) {
		return contract.State{}, c.store.Release(ctx, lease, end)
	})
	return err == nil
}

func (c *candidate) loseTerm(reason string) {
	c.lock()
	defer c.unlock()
	c.logf("%s loses its term in %s, because %s", c.name, c.bid.Key, reason)
	if c.keepsTerms && !c.hadLongShortage() {
		c.failProgress("a routine operation ended the term of %s", c.name)
	}
}
