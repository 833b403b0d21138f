package replicasim

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
)

// The faults in this file aim at acknowledged leases.

// divideReplicas cuts off the primary with just enough replicas to acknowledge its leases. It calls then
// for each of them, at a time when the other side has promoted a replica and has tried to use it.
func (r *run) divideReplicas(then func(replica *server)) time.Duration {
	p := r.newest
	replicas := r.replicas()
	waits := r.downAfter + r.between(2*time.Second, 2*r.ttl+5*time.Second)
	for i, replica := range replicas {
		replica.zone = r.operator.zone
		if i < min(r.acks, len(replicas)-1) {
			replica.zone = p.zone
			r.after(waits+r.seconds(0, 2), func() { then(replica) })
		}
	}
	return r.isolate(p.zone, waits+r.syncTime+r.loadTime+2*r.ttl+30*time.Second)
}

// changeSides moves a replica to the other side of the partition, without closing its connection.
func (r *run) changeSides(replica *server) {
	replica.zone = r.operator.zone - replica.zone
	r.logf("%s moves to zone %d", replica.name, replica.zone)
}

func moveReplicas(r *run) time.Duration { return r.divideReplicas(r.changeSides) }

// moveReplicasAndBack lets a sentinel beside the old primary take the replicas back.
func moveReplicasAndBack(r *run) time.Duration {
	away := r.syncTime + r.loadTime + r.ttl + 15*time.Second
	lasts := away + r.divideReplicas(func(replica *server) {
		r.changeSides(replica)
		r.after(away, func() { r.changeSides(replica) })
	})
	return r.isolate(r.newest.zone, lasts)
}

// backUpAndMoveReplicas connects a tool to the new primary before any replica.
func backUpAndMoveReplicas(r *run) time.Duration {
	r.after(r.downAfter+3*time.Second, func() { pick(r, backUp, migrateData)(r) })
	return moveReplicas(r)
}

// replaceLostReplicas gives the new primary new replicas, as a managed service does.
func replaceLostReplicas(r *run) time.Duration {
	return r.divideReplicas(func(lost *server) {
		if r.newest != lost.primary {
			r.logf("%s replaces %s", r.addServer(r.newest.zone, r.newest).name, lost.name)
		}
	})
}

// forgetAndMoveReplicas runs leader forget on the new primary, once its candidates have stopped restarting
// the quarantine. Admin commands require no acknowledgments.
func forgetAndMoveReplicas(r *run) time.Duration {
	wait := 3*r.ttl + 5*time.Second
	r.after(r.downAfter+wait, func() {
		i := r.newInstance(r.operator.zone, 0)
		i.isAdmin = true
		c := i.newCandidate(electionNames[0], nil)
		i.candidates.Go(func() {
			_, _ = c.call(c.TTL, func(ctx context.Context) (contract.State, error) {
				_, err := c.store.Administer(ctx, c.bid.Key, contract.AdminRequest{Kind: contract.RequestForget})
				return contract.State{}, err
			})
		})
	})
	lasts := r.divideReplicas(func(replica *server) { r.after(wait, func() { r.changeSides(replica) }) })
	return r.isolate(r.newest.zone, lasts+wait)
}

// loseServer stops a server for so long that the others must elect a leader without it.
func loseServer(r *run) time.Duration {
	s := pick(r, append(r.replicas(), r.newest)...)
	return r.restart(s, r.downAfter+r.syncTime+r.loadTime+r.ttl+40*time.Second)
}
