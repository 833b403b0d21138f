package replicasim

import (
	"slices"
	"time"

	"example.com/leaderelection/internal/redisregister"
)

// This file records the facts by which limits_test.go decides whether a known limit explains a violation.
// They describe the servers and the network, and never the state of the code under test.

type facts struct {
	promotions []promotion
	hidings    []hiding
	replaced   []replacement
	rerouted   [zones]time.Duration // when the address last moved
	slow       []span               // single slow commands

	linked      map[*server]*server // the primary of each connected replica, when the latest partition began
	firstStamps map[stampKey]firstStamp

	lastReport    time.Duration // of a replica to the newest primary
	lastHandover  time.Duration // when an instance last started or stopped
	lastPartition time.Duration // when it began
	noDNSUntil    time.Duration
	isUndone      bool // a planned failover was undone
	resetInZone   [zones]bool
	toolLeft      time.Duration // when a reader that names a port disconnects
}

type replacement struct {
	old *server
	at  time.Duration
}

type span struct{ from, to time.Duration }

func (f *facts) isBusy(at time.Duration) bool {
	return slices.ContainsFunc(f.slow, func(s span) bool { return s.from <= at && at <= s.to })
}

type promotion struct {
	at          time.Duration
	from, to    *server
	added       time.Duration // when the replica was told to follow the old primary
	partitioned time.Duration // when the latest partition began
	wasOnline   bool          // the old primary has listed the replica as online since it was added
	wasAbsent   bool          // the replica had no connection to the old primary when the latest partition began
	isCutOff    bool          // the old primary did not notice
	reported    time.Duration // when the old primary last heard from the replica
}

func (f *facts) wasPromoted(s *server) bool {
	return slices.ContainsFunc(f.promotions, func(p promotion) bool { return p.to == s })
}

func (r *run) recordPromotion(s *server) {
	p := promotion{at: r.now, from: s.primary, to: s, added: s.added, partitioned: r.facts.lastPartition}
	p.wasOnline = s.wasOnline
	p.isCutOff = !r.canReach(&s.host, &s.primary.host)
	if s.uplink != nil {
		p.reported = s.uplink.reported
	}
	p.wasAbsent = r.facts.linked[s] != s.primary
	r.facts.promotions = append(r.facts.promotions, p)
	if r.newest != s.primary { // the replica has missed an earlier failover, so it replaces two primaries
		p.from = r.newest
		p.isCutOff = !r.canReach(&s.host, &r.newest.host)
		p.wasAbsent = true
		r.facts.promotions = append(r.facts.promotions, p)
	}
}

// recordPartition is called when a partition begins.
func (r *run) recordPartition() {
	r.facts.lastPartition = r.now
	r.facts.linked = make(map[*server]*server)
	for _, s := range r.servers {
		if s.uplink != nil {
			r.facts.linked[s] = s.primary
		}
	}
}

// A hiding is a reason for which a primary has stopped showing that a replica is silent.
type hiding struct {
	server *server
	cause  cause
	at     time.Duration
}

type cause int

const (
	resumed cause = iota // it has read old reports after a freeze
	halfHealed
	healed // it has learned that the promoted replica closed its connection
	restarted
	closedByPartition
	dropped
)

func (f *facts) hide(s *server, c cause, at time.Duration) {
	f.hidings = append(f.hidings, hiding{server: s, cause: c, at: at})
}

func (f *facts) hidden(s *server, c cause, since time.Duration) bool {
	return slices.ContainsFunc(f.hidings, func(h hiding) bool { return h.server == s && h.cause == c && h.at >= since })
}

// observations are what the servers have shown to one client.
type observations struct {
	started    time.Duration
	unanswered time.Duration // when the first request since the last reply was sent, or 0
	longWait   time.Duration // when a reply last came after a request had waited for 3 s
	sawLag     time.Duration // when a reply last showed a silent replica
	replicas   map[[2]*server]bool
	mostShown  map[*server]int           // how many replicas each primary has had
	firstReply map[*server]time.Duration // from each primary
	sawSilence bool                      // for long enough to remember it after the drop
	latest     map[string]evidence       // by election
}

// evidence describes the execution of a request.
type evidence struct {
	server           *server
	hasNoLinks       bool
	isPartitioned    bool
	hasReplicaBeside bool // the primary can reach one
	longWait         time.Duration
	sawLag           time.Duration
	route            *server // where the instance's new connections led
	rerouted         time.Duration
	sawSilence       bool
	isFull           bool          // the primary has as many replicas as the instance has ever seen there
	quarantine       firstStamp    // zero unless the primary was promoted
	lastJoined       time.Duration // when the latest of the acknowledging replicas was told to follow the primary
	needsSurplus     bool          // one of them or the primary is a newcomer, and there are servers for two primaries
}

// hasSeen reports whether the lease's server has ever shown the replica to the holder.
func (l lease) hasSeen(replica *server) bool {
	return l.holder.seen.replicas[[2]*server{l.server, replica}]
}

func newObservations(now time.Duration) observations {
	return observations{
		started:    now,
		replicas:   make(map[[2]*server]bool),
		mostShown:  make(map[*server]int),
		firstReply: make(map[*server]time.Duration),
		latest:     make(map[string]evidence),
	}
}

func (o *observations) send(now time.Duration) {
	if o.unanswered == 0 {
		o.unanswered = now
	}
}

// A firstStamp describes the first write of an election's record under a server's ID, which starts any quarantine.
type firstStamp struct {
	by           *client
	needsSurplus bool // a newcomer was connected to the server, and there were servers for two primaries
}

type stampKey struct{ server, election string }

// firstStampOn also records a first stamp that the client's script has just written.
func (c *client) firstStampOn(s *server, script redisregister.Eval) firstStamp {
	key := stampKey{server: s.id, election: script.Keys[0]}
	_, isKnown := c.facts.firstStamps[key]
	if !isKnown && len(script.Keys) >= 3 && s.records[script.Keys[2]].server == s.id {
		hasNewcomer := slices.ContainsFunc(s.links, func(l *link) bool { return l.replica.isNewcomer })
		c.facts.firstStamps[key] = firstStamp{by: c, needsSurplus: hasNewcomer && c.hasServersForTwo(s)}
	}
	return c.facts.firstStamps[key]
}

// hasServersForTwo reports whether so many servers exist now that two primaries can each have enough
// replicas. It also counts the tools that read from the given primary, if there is one.
func (r *run) hasServersForTwo(readFrom *server) bool {
	count := 0
	for _, s := range r.servers {
		if !s.isRetired && (!s.isTool || s.primary == readFrom) {
			count++
		}
	}
	return count >= 2*(r.acks+1)
}

// observe records that a script has run.
func (c *client) observe(s *server, script redisregister.Eval, sent time.Duration) {
	election := script.Keys[0]
	o := &c.seen
	if c.now-min(o.unanswered, sent) > 3*time.Second+10*time.Millisecond && o.unanswered != 0 {
		o.longWait = c.now
	}
	o.unanswered = 0
	if _, ok := o.firstReply[s]; !ok {
		o.firstReply[s] = c.now
	}
	for _, l := range s.links {
		if l.online <= c.now {
			o.replicas[[2]*server{s, l.replica}] = true
			o.sawSilence = o.sawSilence || c.lag(s, l) >= 45
		}
	}
	e := evidence{
		server:        s,
		hasNoLinks:    len(s.links) == 0,
		isPartitioned: c.isPartitioned(),
		longWait:      o.longWait,
		route:         c.operator.routes[c.zone],
		rerouted:      c.facts.rerouted[c.zone],
		sawSilence:    o.sawSilence,
	}
	if c.acks > 0 && c.facts.wasPromoted(s) {
		e.quarantine = c.firstStampOn(s, script)
	}
	e.hasReplicaBeside = slices.ContainsFunc(s.links, func(l *link) bool { return !l.replica.isTool && c.canReach(&s.host, &l.replica.host) })
	reporting, silent := c.countReplicas(s)
	if silent > 0 {
		o.sawLag = c.now
	}
	e.sawLag = o.sawLag
	o.mostShown[s] = max(o.mostShown[s], reporting)
	e.isFull = reporting == o.mostShown[s]
	o.latest[election] = e
}
