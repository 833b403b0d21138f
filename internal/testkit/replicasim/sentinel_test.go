package replicasim

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// A sentinel has the default timings, except for down-after-milliseconds.
type sentinel struct {
	process
	primary      *server // the one that it names
	epoch        int
	primaryRunID string
	usesAlias    bool // it knows the first primary by another name

	// The sentinel that conducts a failover describes and announces the new primary only when the other
	// replicas have synced.
	announced   *server
	announceAt  time.Duration
	promoted    *server // until the sentinel has seen its promotion
	failedOver  time.Duration
	heard       time.Duration // from the primary
	listedAt    time.Duration
	replicas    []*server
	peers       []*sentinel
	strayedFrom map[*server]time.Duration // since when a listed replica has not followed the primary
}

const (
	infoPeriod  = 10 * time.Second
	demoteAfter = 9 * time.Second
	retryAfter  = 20 * time.Second // between two failovers
)

func (r *run) addSentinel(zone int, primary *server, epoch int) *sentinel {
	s := &sentinel{
		process:     r.newProcess("sentinel", zone, 26379),
		primary:     primary,
		announced:   primary,
		epoch:       epoch,
		heard:       r.now,
		strayedFrom: make(map[*server]time.Duration),
	}
	r.reset(s)
	r.sentinels = append(r.sentinels, s)
	return s
}

// reset is SENTINEL RESET. Nothing else makes a sentinel forget a replica or another sentinel.
func (r *run) reset(s *sentinel) {
	s.replicas = nil
	s.peers = nil
	s.listedAt = r.now - infoPeriod
	r.watchPrimary(s)
}

func (r *run) tickSentinel(s *sentinel) {
	if !r.isRunning(&s.process) || !r.isDue(&s.process) {
		return
	}
	if s.promoted != nil {
		r.finishFailover(s)
	}
	if s.announceAt <= r.now {
		s.announced = s.primary
	}
	r.watchPrimary(s)
	if r.now/time.Second%2 == 0 {
		r.sayHello(s)
	}
	if r.isAuthorized(s) {
		r.failOver(s)
	}
	r.correctReplicas(s)
}

func (r *run) watchPrimary(s *sentinel) {
	if !r.answersPings(&s.host, s.primary) || s.primary.primary != nil {
		return
	}
	s.heard = r.now
	s.primaryRunID = s.primary.runID
	if r.now-s.listedAt < infoPeriod {
		return
	}
	s.listedAt = r.now
	for _, l := range s.primary.links {
		if !slices.Contains(s.replicas, l.replica) {
			s.replicas = append(s.replicas, l.replica)
		}
	}
}

func (r *run) sayHello(s *sentinel) {
	for _, other := range r.sentinels {
		if other == s || !r.respondsTo(&s.host, &other.process) {
			continue
		}
		if !slices.Contains(other.peers, s) {
			other.peers = append(other.peers, s)
		}
		if s.epoch > other.epoch {
			r.switchPrimary(other, s.primary, s.epoch)
			other.announced = s.primary
			other.announceAt = r.now
		}
	}
}

// isAuthorized reports whether most of the sentinels that s knows take its primary for down.
func (r *run) isAuthorized(s *sentinel) bool {
	agrees := func(other *sentinel) bool {
		isFree := other.failedOver == 0 || r.now-other.failedOver > retryAfter
		return isFree && other.primary == s.primary && r.now-other.heard > r.downAfter && r.respondsTo(&s.host, &other.process)
	}
	if !agrees(s) {
		return false
	}
	votes := 1
	for _, peer := range s.peers {
		if agrees(peer) {
			votes++
		}
	}
	return votes >= 2 && 2*votes > len(s.peers)+1
}

// failOver starts a failover, and reports whether there was a replica to promote.
func (r *run) failOver(s *sentinel) bool {
	replica := r.promotable(&s.host, s.replicas)
	if replica == nil {
		return false
	}
	r.logf("%s in zone %d starts a failover", s.name, s.zone)
	s.failedOver = r.now
	for _, peer := range s.peers {
		if r.respondsTo(&s.host, &peer.process) {
			peer.failedOver = r.now
		}
	}
	r.promote(replica)
	s.promoted = replica
	s.phase = (r.ticks + ticksPerSecond) % ticksPerSecond // it sees the promotion after a second
	return true
}

func (r *run) finishFailover(s *sentinel) {
	r.epochs++
	old := s.primary
	r.switchPrimary(s, s.promoted, r.epochs)
	s.promoted = nil
	s.announceAt = r.now + time.Second
	for _, replica := range s.replicas {
		if replica != old && !replica.isTool && r.respondsTo(&s.host, &replica.process) {
			r.follow(replica, s.primary)
			s.announceAt = r.now + 2*time.Second + r.syncTime + r.loadTime
		}
	}
	r.sayHello(s)
}

func (r *run) switchPrimary(s *sentinel, primary *server, epoch int) {
	s.epoch = epoch
	if primary == s.primary {
		return
	}
	r.logf("%s names %s", s.name, primary.name)
	s.replicas = append(slices.DeleteFunc(s.replicas, func(replica *server) bool { return replica == primary }), s.primary)
	s.primary = primary
	s.primaryRunID = ""
	s.usesAlias = false
	s.heard = r.now
	clear(s.strayedFrom)
}

// correctReplicas demotes an old primary, and moves the replicas that a failover has missed.
func (r *run) correctReplicas(s *sentinel) {
	for _, replica := range s.replicas {
		strays := !replica.isTool && replica.primary != s.primary && s.heard == r.now && r.respondsTo(&s.host, &replica.process)
		since, ok := s.strayedFrom[replica]
		switch {
		case !strays:
			delete(s.strayedFrom, replica)
		case !ok:
			s.strayedFrom[replica] = r.now
		case r.now-since >= demoteAfter:
			r.follow(replica, s.primary)
		}
	}
}

const alias = "alias-of-"

// sentinelCommand executes SENTINEL with a subcommand.
func (r *run) sentinelCommand(s *sentinel, subcommand string) any {
	hostOf := func(primary *server) string {
		if s.usesAlias {
			return alias + primary.name
		}
		return primary.name
	}
	var list []any
	switch subcommand {
	case "GET-MASTER-ADDR-BY-NAME":
		return []any{hostOf(s.primary), "6379"}
	case "MASTER":
		runID := s.primaryRunID
		if s.announced != s.primary {
			runID = s.announced.runID
		}
		return []any{"ip", hostOf(s.announced), "port", "6379", "runid", runID, "num-slaves", strconv.Itoa(len(s.replicas))}
	case "SENTINELS":
		for _, peer := range s.peers {
			list = append(list, []any{"ip", peer.name, "port", "26379", "runid", peer.runID})
		}
	case "REPLICAS":
		for _, replica := range s.replicas {
			switch {
			case replica.hasNoPort:
				list = append(list, []any{"port", "0"})
			case !r.hidesReplicas:
				list = append(list, []any{"port", "6379"})
			}
		}
	default:
		panic("the model lacks the command SENTINEL " + subcommand)
	}
	return list
}

func (r *run) serverAt(addr string) *server {
	addr = strings.TrimPrefix(addr, alias)
	return r.servers[slices.IndexFunc(r.servers, func(s *server) bool { return s.addr == addr })]
}

func (r *run) sentinelAt(addr string) *sentinel {
	return r.sentinels[slices.IndexFunc(r.sentinels, func(s *sentinel) bool { return s.addr == addr })]
}

// liveSentinels returns those that have not been replaced.
func (r *run) liveSentinels() []*sentinel {
	return slices.DeleteFunc(slices.Clone(r.sentinels), func(s *sentinel) bool { return s.isRetired })
}

func (s *sentinel) hasStaleEntry() bool {
	return slices.ContainsFunc(s.replicas, func(replica *server) bool { return replica.isRetired && !replica.hasNoPort }) ||
		slices.ContainsFunc(s.peers, func(peer *sentinel) bool { return peer.isRetired })
}
