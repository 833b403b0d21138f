package replicasim

import "time"

// A fault starts something, and returns how long that lasts. It returns 0 if it does not fit the setup.
type fault func(*run) time.Duration

// isolatePrimary cuts off the primary's zone. A long partition outlasts repl-timeout.
func isolatePrimary(r *run) time.Duration {
	lasts := pick(r, r.seconds(1, 10), r.seconds(20, 40), r.seconds(20, 40), r.seconds(20, 40))
	if r.chance(0.1) {
		lasts = r.seconds(80, 110)
	}
	return r.partition(r.newest.zone, r.stretch(lasts))
}

func isolateAnyZone(r *run) time.Duration { return r.partition(r.random.IntN(zones), r.seconds(2, 35)) }

// partition sometimes starts an instance in the zone that is cut off, as a job does.
func (r *run) partition(zone int, lasts time.Duration) time.Duration {
	r.isolate(zone, lasts)
	if r.chance(0.3) {
		r.after(r.between(0, lasts), func() { r.join(zone) })
	}
	return lasts
}

// freezeAndIsolatePrimary lets the replicas' last reports wait in the frozen primary.
func freezeAndIsolatePrimary(r *run) time.Duration {
	p := r.newest
	frozen := r.seconds(2, 9)
	r.logf("%s freezes for %v", p.name, frozen)
	r.stall(p, frozen)
	r.after(r.seconds(0.5, 1.5), func() { r.isolate(p.zone, r.stretch(30*time.Second)) })
	return r.stretch(32 * time.Second)
}

// healBeforeAddressMoves leaves the old primary alone for a while after the partition.
func healBeforeAddressMoves(r *run) time.Duration {
	lasts := r.isolate(r.newest.zone, r.stretch(30*time.Second))
	holds := lasts + r.seconds(5, 20)
	until := r.now + holds
	r.after(lasts-tick, func() { r.operator.holdsUntil = until })
	return holds
}

// healInOneDirection delivers the reports that a replica sent during a partition, and nothing else.
func healInOneDirection(r *run) time.Duration { return r.healInOneDirectionAfter(r.seconds(4, 20)) }

func healEarlyInOneDirection(r *run) time.Duration {
	r.after(r.downAfter+3*tick, func() { r.join(r.operator.zone) })
	return r.healInOneDirectionAfter(r.seconds(3.5, 5))
}

func (r *run) healInOneDirectionAfter(d time.Duration) time.Duration {
	p := r.newest
	lasts := r.isolate(p.zone, r.stretch(35*time.Second))
	r.after(d, func() {
		r.logf("%s receives the replicas' old reports", p.name)
		for _, l := range p.links {
			l.reported = r.now
		}
		r.facts.hide(p, halfHealed, r.now)
	})
	return lasts
}

func freezeServer(r *run) time.Duration {
	s := pick(r, append(r.replicas(), r.newest)...)
	lasts := r.seconds(1, 20)
	r.logf("%s freezes for %v", s.name, lasts)
	r.stall(s, lasts)
	return lasts
}

// killMachine closes no connections.
func killMachine(r *run) time.Duration {
	s := pick(r, append(r.replicas(), r.newest)...)
	lasts := r.seconds(5, 30)
	r.logf("the machine of %s dies for %v", s.name, lasts)
	s.offUntil = max(s.offUntil, r.now+lasts)
	r.stall(s, lasts)
	r.after(lasts, func() { r.restart(s, 0) })
	return lasts
}

func (r *run) restart(s *server, downtime time.Duration) time.Duration {
	if s.isRetired {
		return 0
	}
	r.stopServer(s)
	r.after(downtime, func() {
		if !s.isRetired {
			r.startServer(s)
		}
	})
	return downtime + r.syncTime + r.loadTime
}

func restartPrimary(r *run) time.Duration { return r.restart(r.newest, r.seconds(0.2, 8)) }

func restartPrimaryInPartition(r *run) time.Duration {
	p := r.newest
	r.after(r.seconds(1, 10), func() { r.restart(p, time.Second) })
	return r.isolate(p.zone, r.stretch(40*time.Second))
}

func runSlowCommand(r *run) time.Duration {
	lasts := r.seconds(1, 2.9)
	survivable := r.survivable() + time.Second/2 // the connection stays open
	if r.keepsTerms {
		lasts = min(lasts, survivable)
	}
	r.logf("%s runs a slow command of %v", r.newest.name, lasts)
	r.stall(r.newest, lasts)
	isOnlyFault := r.now-max(r.lastTrouble, r.lastCheckFailure) > 4*time.Second && len(r.next) == 0
	// A longer command can make a renewal time out, which rightly puts the primary in doubt. Another
	// lease may then expire while it waits for the check.
	if isOnlyFault && lasts <= survivable {
		r.facts.slow = append(r.facts.slow, span{from: r.now, to: r.now + lasts})
	}
	return lasts
}

func keepPrimaryBusy(r *run) time.Duration {
	p := r.newest
	p.slowCommand = r.seconds(0.3, 2)
	if r.keepsTerms {
		p.slowCommand = min(r.seconds(0.3, 1), r.ttl/10)
	}
	p.busyUntil = r.now + 20*time.Second
	r.logf("%s runs slow commands of %v for 20s", p.name, p.slowCommand)
	return 22 * time.Second
}

// delayResponses affects the open connections, as lost packets do.
func delayResponses(r *run) time.Duration {
	p := r.newest
	p.lateBy = r.seconds(1, 2.9)
	p.lateUntil = r.now + 15*time.Second
	r.logf("the responses of %s are late by %v for 15s", p.name, p.lateBy)
	return 15 * time.Second
}

// stopVoters stops one voter or most of them.
func stopVoters(r *run) time.Duration {
	voters := make([]*process, 0, len(r.voterZones))
	for _, s := range r.liveSentinels() {
		voters = append(voters, &s.process)
	}
	for _, v := range r.voters {
		voters = append(voters, &v.process)
	}
	if len(voters) == 0 {
		return 0
	}
	r.random.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	count := pick(r, 1, len(voters)-1)
	if r.keepsTerms || r.listsOneSentinel {
		count = 1
	}
	lasts := r.seconds(5, 35)
	for _, v := range voters[:count] {
		r.logf("%s stops for %v", v.name, lasts)
		v.isDown = true
		r.after(lasts, func() { v.isDown = v.isRetired })
	}
	return lasts
}

func fillPrimary(r *run) time.Duration {
	lasts := r.seconds(10, 25)
	r.logf("%s is at maxclients for %v", r.newest.name, lasts)
	r.newest.fullUntil = r.now + lasts
	return lasts
}

func breakDNS(r *run) time.Duration {
	lasts := r.seconds(10, 30)
	zone := r.random.IntN(zones)
	r.logf("the instances in zone %d cannot open connections for %v", zone, lasts)
	for _, i := range r.instances {
		if i.zone == zone {
			i.noDialUntil = r.now + lasts
		}
	}
	r.facts.noDNSUntil = max(r.facts.noDNSUntil, r.now+lasts)
	return lasts
}

// forceFailover runs SENTINEL FAILOVER in a partition, whatever side has the majority.
func forceFailover(r *run) time.Duration {
	if r.layout != sentinels {
		return 0
	}
	lasts := r.isolate(r.random.IntN(zones), r.stretch(r.seconds(25, 35)))
	r.after(r.seconds(3.2, 6), func() {
		for _, s := range r.liveSentinels() {
			isAway := !r.canReach(&s.host, &r.newest.host) && s.primary == r.newest
			if isAway && r.isRunning(&s.process) && r.failOver(s) {
				r.join(s.zone)
				return
			}
		}
	})
	return lasts
}

// together starts the second fault while the first lasts.
func together(first, second fault) fault {
	return func(r *run) time.Duration {
		lasts := first(r)
		r.after(r.between(0, lasts/2+1), func() { second(r) })
		return lasts + 20*time.Second
	}
}
