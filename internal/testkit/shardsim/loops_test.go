package shardsim

import (
	"math"
	"slices"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/sharding"
)

const (
	tick      = 100 * time.Millisecond // the resolution of lifetimes and measurements
	loopsLast = 150 * time.Second
	lastPhase = 20 * time.Second // the end of loopsLast, by which the group has adapted to the loops
	shortLife = 25 * time.Second // an instance that never lives longer does not outlast its probation
)

// loop is an instance that keeps crashing, and the supervisor that restarts it.
type loop struct {
	minLife, maxLife time.Duration
	delay            time.Duration // before each restart
	fixedID          bool
	graceful         bool // it cancels Lead before it exits

	current *instance
	due     time.Time // of the next crash or restart
}

// between returns a random duration that is equally likely to be of each order of magnitude.
func (r *run) between(low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), r.random.Float64()))
}

func (r *run) drawLoop() loop {
	l := loop{maxLife: r.between(tick, time.Minute), delay: r.between(5*tick, 30*time.Second), fixedID: r.random.IntN(2) == 0, graceful: r.random.IntN(8) == 0}
	l.minLife = l.maxLife
	switch r.random.IntN(6) {
	case 0, 1:
		l.minLife = r.between(tick, l.maxLife)
	case 2: // the worst time to crash is right at the end of the probation
		l.minLife, l.maxLife = 3*r.ttl, 3*r.ttl+3*time.Second
	}
	return l
}

// startLoops starts instances that first crash after the given time. They either behave alike, as
// after a bad release, or each in its own way.
func (r *run) startLoops(after time.Duration) []*loop {
	loops := make([]*loop, 1+r.random.IntN(6))
	l, alike, staggered := r.drawLoop(), r.random.IntN(2) == 0, r.random.IntN(2) == 0
	for n := range loops {
		if !alike {
			l = r.drawLoop()
		}
		l.current, l.due = r.join(), time.Now().Add(after+tick)
		if staggered {
			l.due = l.due.Add(r.upTo(l.maxLife))
		}
		r.trace("%s loops: lives %v to %v, delay %v, fixed ID %t, graceful %t", l.current.id, l.minLife, l.maxLife, l.delay, l.fixedID, l.graceful)
		loops[n] = new(l)
	}
	return loops
}

// advance crashes or restarts the instance if that is due.
func (l *loop) advance(r *run) {
	now := time.Now()
	if now.Before(l.due) {
		return
	}
	if slices.Contains(r.instances, l.current) {
		r.exit(l.current, l.graceful)
		l.due = now.Add(l.delay)
		return
	}
	l.due = now.Add(r.between(l.minLife, l.maxLife))
	if l.fixedID {
		l.current = r.joinAs(l.current.id)
	} else {
		l.current = r.join()
	}
}

func (r *run) exit(i *instance, graceful bool) {
	r.trace("%s exits, graceful %t", i.id, graceful)
	if graceful {
		r.stop(i)
	} else {
		r.crash(i)
	}
}

// createRecords spares the first elections their quarantine.
func (r *run) createRecords() {
	r.server.create(r.Context(), groupName)
	for shard := range r.shards {
		r.server.create(r.Context(), sharding.Key(groupName, shard))
	}
}

// loopAll lets every instance crash after about the same lifetime, as a memory leak does. A shard
// should then lose its leader about once per lifetime, and not with every crash.
func (r *run) loopAll() {
	const lives = 4 // that are measured, after one in which the loop starts
	r.shards = 10   // a single shard may well pass through all instances in one lifetime
	r.createRecords()
	life, fixedID := r.between(time.Second, 100*time.Second), r.random.IntN(2) == 0
	if r.random.IntN(2) == 0 { // close to the end of a probation
		life = 3*leaderelection.DefaultLockTTL + r.upTo(30*time.Second)
	}
	loops := make([]*loop, 2+r.random.IntN(4))
	for n := range loops {
		firstLife := life * time.Duration(n+1) / time.Duration(len(loops))
		loops[n] = &loop{minLife: life * 9 / 10, maxLife: life * 11 / 10, fixedID: fixedID, current: r.join(), due: time.Now().Add(firstLife)}
	}
	r.trace("all %d instances live for about %v, fixed IDs %t", len(loops), life, fixedID)
	var leaderless time.Duration // as the average of the shards
	for elapsed := time.Duration(0); elapsed < (1+lives)*life; elapsed += tick {
		for _, l := range loops {
			l.advance(r)
		}
		time.Sleep(tick)
		_, led, _ := r.loads()
		if elapsed >= life {
			leaderless += tick * time.Duration(r.shards-led) / time.Duration(r.shards)
		}
	}
	if limit := r.ttl * 5 / 2; leaderless/lives > limit {
		r.Errorf("the shards had no leader for %v per lifetime of %v, want at most %v", leaderless/lives, life, limit)
	}
	r.join() // all others may be between two lives
}

// crashLoops runs crash loops next to healthy instances, and checks the shards while the loops
// continue. A healthy newcomer joins meanwhile, and may replace the other healthy instances.
func (r *run) crashLoops() {
	r.createRecords()
	r.noBalancer = r.random.IntN(6) == 0
	if r.noBalancer {
		r.pause(groupName, leaderelection.UntilResume, false)
	}
	var healthy []*instance
	for range max(1, r.random.IntN(4)) {
		healthy = append(healthy, r.join())
	}
	calm := []time.Duration{0, 20 * time.Second, 90 * time.Second}[r.random.IntN(3)]
	loops := r.startLoops(calm)
	time.Sleep(calm)

	arrival, replaces := r.upTo(40*time.Second).Truncate(tick), r.random.IntN(3) == 0
	gaps := make([]time.Duration, r.shards)
	var total, recent time.Duration // without a leader, as the average of the shards
	for elapsed := time.Duration(0); elapsed < loopsLast && !r.Failed(); elapsed += tick {
		if elapsed == arrival {
			if replaces {
				for _, i := range healthy {
					r.exit(i, r.random.IntN(2) == 0)
				}
				healthy = nil
				clear(gaps) // the time limit needs one instance that is healthy throughout
			}
			healthy = append(healthy, r.join())
		}
		for _, l := range loops {
			l.advance(r)
		}
		time.Sleep(tick)
		lost := tick * time.Duration(r.checkGaps(gaps)) / time.Duration(r.shards)
		total += lost
		if elapsed >= loopsLast-lastPhase {
			recent += lost
		}
	}
	if total > loopsLast/2 {
		r.Errorf("the shards had no leader for %v of %v, want at most half of the time", total, loopsLast)
	}
	if !r.Failed() && !slices.ContainsFunc(loops, func(l *loop) bool { return l.maxLife > shortLife || l.graceful }) {
		r.checkLoopsAreHarmless(healthy, recent)
	}
}

// checkGaps adds a tick to the gap of each shard that has no leader, checks the time limit, and
// returns the number of those shards. A dead holder counts as no leader.
func (r *run) checkGaps(gaps []time.Duration) (leaderless int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for shard := range gaps {
		if r.workers[shard] != nil {
			gaps[shard] = 0
			continue
		}
		leaderless++
		limit := 4 * r.ttl
		if r.terms[shard] == 0 {
			limit += r.ttl // a late first election starts with a quarantine
		}
		gaps[shard] += tick
		if gaps[shard] > limit {
			r.Errorf("at %v, shard %d has had no leader for %v, want at most %v", time.Since(r.start), shard, gaps[shard], limit)
		}
	}
	return leaderless
}

// checkLoopsAreHarmless checks that the healthy instances, including the newcomer, have their
// shares, and that the shards were hardly ever without a leader in the last phase.
func (r *run) checkLoopsAreHarmless(healthy []*instance, leaderless time.Duration) {
	if leaderless > lastPhase/100 {
		r.Errorf("the shards had no leader for %v of the last %v, want at most 1%%", leaderless, lastPhase)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, i := range healthy {
		if share := r.shards / len(healthy); !r.noBalancer && i.load != share && i.load != share+1 {
			r.Errorf("%s leads %d of %d shards with %d healthy instances, want its share", i.id, i.load, r.shards, len(healthy))
		}
	}
}
