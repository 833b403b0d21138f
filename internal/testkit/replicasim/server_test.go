package replicasim

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// A server is a Redis data node, or a tool that reads the replication stream.
type server struct {
	process
	primary *server // nil for a primary
	records map[string]record
	skew    time.Duration // of its clock
	added   time.Duration // when it was told to follow its primary
	started time.Duration

	id, previousID string // replication IDs
	hasBacklog     bool
	lastLinked     time.Duration // when it last had a link
	links          []*link       // as the primary sees them
	syncs          int

	uplink         *link // nil unless the replica believes that it is connected
	wasOnline      bool  // since it was added
	isWritten      bool  // the records have changed since the replicas got them
	backlogExpired bool

	isNewcomer   bool // it was added during the run
	isTool       bool
	hasNoPort    bool
	neverReports bool

	view       view          // in a Cluster
	inMinority time.Duration // since when it has not reached most of the Cluster's primaries, or 0

	fullUntil   time.Duration // until then, it is at maxclients
	lateUntil   time.Duration // until then, its responses are held back for lateBy
	lateBy      time.Duration
	busyUntil   time.Duration // until then, commands of the length slowCommand follow each other
	slowCommand time.Duration
}

// A link is a replica's connection, as the primary sees it.
type link struct {
	replica  *server
	online   time.Duration // when the primary has sent its snapshot
	loaded   time.Duration // when the replica has loaded it, and starts to report its offset
	reported time.Duration // when the primary last read a report
	queued   time.Duration // when the oldest report arrived that it has not read, or 0
	hasAcked bool
	isClosed bool // by the replica, which the primary may not have noticed
}

func (r *run) newID() string {
	r.ids++
	return fmt.Sprintf("%x", 0xa00+r.ids)
}

func (r *run) newProcess(kind string, zone, port int) process {
	r.processes++
	name := fmt.Sprint(kind, r.processes)
	return process{
		host:  host{name: name, zone: zone},
		addr:  fmt.Sprint(name, ":", port),
		runID: r.newID(),
		phase: r.random.IntN(ticksPerSecond),
	}
}

// addServer starts a server, which is a primary if primary is nil.
func (r *run) addServer(zone int, primary *server) *server {
	s := &server{
		process:    r.newProcess("redis", zone, 6379),
		primary:    primary,
		records:    make(map[string]record),
		skew:       r.between(0, time.Hour),
		added:      r.now,
		started:    r.now,
		isNewcomer: r.now > 0,
		id:         r.newID(),
	}
	if primary != nil {
		s.view = primary.view
	}
	r.servers = append(r.servers, s)
	return s
}

// lag is in whole seconds, which Redis computes from two times that it has both rounded down.
func (r *run) lag(s *server, l *link) int {
	return int((r.now+s.skew)/time.Second - (l.reported+s.skew)/time.Second)
}

// countReplicas returns how many of a primary's real replicas report, and how many are silent.
func (r *run) countReplicas(s *server) (reporting, silent int) {
	for _, l := range s.links {
		switch {
		case l.replica.isTool, l.online > r.now:
		case r.lag(s, l) <= 2:
			reporting++
		default:
			silent++
		}
	}
	return reporting, silent
}

// answersPings is also true for a busy server, which answers between two slow commands.
func (r *run) answersPings(from *host, s *server) bool {
	isBusy := s.busyUntil > r.now && !s.isDown && r.canReach(from, &s.host)
	return isBusy || r.respondsTo(from, &s.process)
}

func (r *run) tickServer(s *server) {
	if s.busyUntil > r.now && s.stalledUntil <= r.now {
		// The server handles its other clients for one tick between two slow commands.
		r.readReports(s, r.now)
		r.after(tick/2, func() { r.stall(s, s.slowCommand) })
	}
	if !r.isRunning(&s.process) {
		return
	}
	isDue := r.isDue(&s.process)
	switch {
	case s.primary == nil:
		r.tickPrimary(s)
	case isDue:
		r.tickReplica(s)
	}
}

func (r *run) tickPrimary(s *server) {
	r.readReports(s, r.now)
	for _, l := range s.links {
		l.replica.wasOnline = l.replica.wasOnline || (l.online <= r.now && !l.isClosed)
	}
	s.links = slices.DeleteFunc(s.links, func(l *link) bool { return r.endsLink(s, l) })
	if s.isWritten {
		s.isWritten = false
		for _, l := range s.links {
			r.replicate(s, l)
		}
	}
	switch {
	case len(s.links) > 0:
		s.lastLinked = r.now
	case s.hasBacklog && r.now-s.lastLinked > r.backlogTTL:
		r.logf("the backlog of %s expires", s.name)
		s.backlogExpired = true
		r.setBacklog(s, false)
	}
}

// endsLink reports whether the primary notices that a link has ended, or gives up on it.
func (r *run) endsLink(s *server, l *link) bool {
	canReach := r.canReach(&s.host, &l.replica.host)
	switch {
	case l.isClosed && canReach:
		if l.replica.primary == nil && r.lag(s, l) > 2 {
			r.facts.hide(s, healed, r.now)
		}
		return true
	case r.closesLinks && !canReach:
		r.facts.hide(s, closedByPartition, r.now)
	case !l.replica.neverReports && r.now-l.reported > r.replTimeout:
		r.logf("%s drops %s", s.name, l.replica.name)
		r.facts.hide(s, dropped, r.now)
	default:
		return false
	}
	l.replica.dropUplink(l)
	return true
}

func (s *server) dropUplink(l *link) {
	if s.uplink == l {
		s.uplink = nil
	}
}

// readReports makes a primary read the reports that have arrived before the given time. They look
// fresh, however long they have waited.
func (r *run) readReports(s *server, before time.Duration) {
	for _, l := range s.links {
		if l.queued != 0 && l.queued <= before {
			l.queued = 0
			l.reported = r.now
			if !r.canReach(&s.host, &l.replica.host) {
				r.facts.hide(s, resumed, r.now)
			}
		}
	}
}

func (r *run) replicate(s *server, l *link) {
	if !l.isClosed && l.online <= r.now && r.canReach(&s.host, &l.replica.host) {
		maps.Copy(l.replica.records, s.records)
	}
}

func (r *run) tickReplica(s *server) {
	l := s.uplink
	switch {
	case !r.canReach(&s.host, &s.primary.host):
	case l == nil:
		r.connectReplica(s)
	case s.neverReports:
	default:
		// A replica also sends signs that it is alive during its sync, but they carry no offset.
		l.hasAcked = l.hasAcked || l.loaded <= r.now
		if l.queued == 0 {
			l.queued = r.now
		}
		if r.isRunning(&s.primary.process) {
			r.readReports(s.primary, r.now)
			r.replicate(s.primary, l)
		}
	}
}

func (r *run) connectReplica(s *server) {
	p := s.primary
	if !r.isRunning(&p.process) || p.primary != nil || p.fullUntil > r.now {
		return
	}
	l := &link{replica: s, online: r.now, loaded: r.now, reported: r.now}
	if !p.hasBacklog {
		r.setBacklog(p, true)
	}
	if s.id != p.id {
		l.online += r.syncTime
		l.loaded = l.online + r.loadTime
	}
	p.links = append(p.links, l)
	p.syncs++
	s.uplink = l
	s.id = p.id
	s.hasBacklog = true
}

// setBacklog also changes the replication ID, as Redis does when it creates or frees its backlog.
func (r *run) setBacklog(s *server, hasBacklog bool) {
	s.hasBacklog = hasBacklog
	s.id = r.newID()
	s.previousID = ""
}

// disconnect closes a server's replication links in both directions.
func (s *server) disconnect() {
	if s.uplink != nil {
		s.uplink.isClosed = true
		s.uplink = nil
	}
	for _, l := range s.links {
		l.replica.dropUplink(l)
	}
	s.links = nil
}

func (r *run) promote(s *server) {
	r.logf("%s in zone %d is promoted", s.name, s.zone)
	r.recordPromotion(s)
	s.disconnect()
	s.primary = nil
	s.previousID = s.id
	s.id = r.newID()
	s.lastLinked = r.now
	r.newest = s
	r.lastTrouble = r.now
	for _, monitor := range r.sentinels {
		delete(monitor.strayedFrom, s) // the wait starts again at each change of a server's role
	}
}

func (r *run) follow(s, primary *server) {
	if s.primary == nil {
		r.logf("%s is demoted", s.name)
		s.session++
	}
	s.disconnect()
	s.primary = primary
	s.added = r.now
	s.wasOnline = false
}

func (r *run) stall(s *server, lasts time.Duration) {
	s.stalledUntil = max(s.stalledUntil, r.now+lasts)
}

func (r *run) stopServer(s *server) {
	r.logf("%s stops", s.name)
	s.isDown = true
	s.session++
	s.disconnect()
}

// startServer keeps the data. A primary takes a new replication ID, and forgets that it had replicas.
func (r *run) startServer(s *server) {
	if !s.isDown {
		return
	}
	r.logf("%s starts", s.name)
	s.isDown = false
	s.isRetired = false
	s.runID = r.newID()
	s.started = r.now
	s.syncs = 0
	if s.primary == nil {
		r.setBacklog(s, false)
		r.facts.hide(s, restarted, r.now)
	}
}

// replicas returns the data nodes that are meant to replicate now, including those that are down.
func (r *run) replicas() (replicas []*server) {
	for _, s := range r.servers {
		if s.primary != nil && !s.isTool && !s.isRetired {
			replicas = append(replicas, s)
		}
	}
	return replicas
}

// promotable returns a replica that responds to the given host and has had a sync, or nil.
func (r *run) promotable(from *host, among []*server) *server {
	for _, s := range among {
		isSyncing := s.uplink != nil && s.uplink.loaded > r.now
		if s.primary != nil && !s.isTool && s.hasBacklog && !isSyncing && r.respondsTo(from, &s.process) {
			return s
		}
	}
	return nil
}
