package replicasim

import (
	"slices"
	"time"
)

// The faults in this file are routine operations, or tools that administrators run.

// restartReplica is silent while it saves. That is routine only if something else confirms the primary.
func restartReplica(r *run) time.Duration {
	replicas := r.replicas()
	if len(replicas) == 0 {
		return 0
	}
	s := pick(r, replicas...)
	saves := r.seconds(0, 12)
	if r.keepsTerms && len(replicas) == 1 && !r.hasVoters() {
		saves = r.seconds(0, 2)
	}
	downtime := r.seconds(0.5, 10)
	r.logf("%s saves for %v", s.name, saves)
	r.stall(s, saves)
	r.after(saves, func() {
		if s.primary != nil {
			r.restart(s, downtime)
		}
	})
	return saves + downtime + r.syncTime + r.loadTime
}

func (r *run) connectTool(lasts time.Duration) *server {
	tool := r.addServer(r.random.IntN(zones), r.newest)
	tool.isTool = true
	tool.neverReports = true
	r.after(lasts, func() {
		r.stopServer(tool)
		tool.isRetired = true
	})
	return tool
}

// backUp is redis-cli --rdb or --replica.
func backUp(r *run) time.Duration {
	lasts := r.seconds(3, 20)
	tool := r.connectTool(lasts)
	tool.hasNoPort = true
	r.logf("%s makes a backup for %v", tool.name, lasts)
	return lasts
}

func migrateData(r *run) time.Duration {
	lasts := r.seconds(20, 40)
	r.logf("%s names a port, and reads the stream for %v", r.connectTool(lasts).name, lasts)
	r.facts.toolLeft = r.now + lasts
	return lasts
}

func addReplica(r *run) time.Duration {
	r.logf("%s is added", r.addServer(r.random.IntN(zones), r.newest).name)
	return r.syncTime + r.loadTime + 2*time.Second
}

func removeReplica(r *run) time.Duration {
	replicas := r.replicas()
	if len(replicas) <= r.acks {
		return 0
	}
	r.retire(pick(r, replicas...))
	return r.resetSentinelsAfter(time.Second)
}

func (r *run) retire(s *server) {
	r.stopServer(s)
	s.isRetired = true
}

// replaceReplica gives the new one another address, as a Deployment does.
func replaceReplica(r *run) time.Duration {
	replicas := r.replicas()
	if len(replicas) == 0 {
		return 0
	}
	old := pick(r, replicas...)
	r.retire(old)
	r.logf("%s replaces %s", r.addServer(old.zone, r.newest).name, old.name)
	return r.resetSentinelsAfter(r.syncTime + r.loadTime + 2*time.Second)
}

func replaceSentinel(r *run) time.Duration {
	if r.layout != sentinels || r.isPartitioned() {
		return 0
	}
	old := pick(r, r.liveSentinels()...)
	r.logf("%s replaces %s", r.addSentinel(old.zone, old.primary, old.epoch).name, old.name)
	r.after(5*time.Second, func() {
		old.isDown = true
		old.isRetired = true
	})
	return r.resetSentinelsAfter(6 * time.Second)
}

// resetSentinelsAfter follows the manual in routine operations, and otherwise leaves stale entries.
func (r *run) resetSentinelsAfter(d time.Duration) time.Duration {
	if !r.keepsTerms {
		return d
	}
	for _, s := range r.liveSentinels() {
		r.after(d, func() {
			if !s.isDown {
				r.logf("%s gets SENTINEL RESET", s.name)
				r.reset(s)
			}
		})
		d += 5 * time.Second
	}
	return d
}

func startInstance(r *run) time.Duration {
	r.join(r.random.IntN(zones))
	return time.Second
}

// replaceInstance is a step of a rolling update.
func replaceInstance(r *run) time.Duration {
	old := pick(r, slices.DeleteFunc(slices.Clone(r.instances), func(i *instance) bool { return i.running.Err() != nil })...)
	r.logf("%s stops", old.name)
	old.stop()
	r.join(old.zone)
	return time.Second
}

// failOverAsPlanned leaves the old primary running for a while.
func failOverAsPlanned(r *run) time.Duration {
	return r.planFailover(pick(r, 0, r.seconds(0, 10)), r.seconds(12, 25))
}

// planFailover moves an address after the first duration, and demotes the old primary after the second.
func (r *run) planFailover(moves, demotes time.Duration) time.Duration {
	if r.layout == sentinels {
		s := pick(r, r.liveSentinels()...)
		if !r.isRunning(&s.process) || s.promoted != nil || s.announced != r.newest || !r.failOver(s) {
			return 0
		}
		return demoteAfter + 2*r.syncTime + r.loadTime
	}
	o := &r.operator
	old := o.primary
	replica := r.promotable(&o.host, r.servers)
	if replica == nil || o.holdsUntil > r.now {
		return 0
	}
	r.replacePrimary(replica)
	if r.layout == cluster {
		r.gossip(&replica.host, replica.view)
		return r.syncTime + r.loadTime
	}
	o.holdsUntil = r.now + moves + demotes
	if r.acks > 0 && (r.keepsTerms || r.chance(0.5)) { // the new primary needs the other replicas
		r.after(moves, func() { r.gatherReplicas(replica, old) })
	}
	r.after(moves, func() {
		for zone := range zones {
			if o.routes[zone] == old {
				r.route(zone, replica)
			}
		}
		r.join(r.random.IntN(zones))
	})
	return moves + demotes + r.syncTime + r.loadTime
}
