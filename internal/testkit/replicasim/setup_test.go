package replicasim

import (
	"fmt"
	"strings"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/timing"
)

type layout string

const (
	address   layout = "one address"
	sentinels layout = "Sentinel"
	cluster   layout = "Cluster"
)

// A setup is what stays the same during a run. The first primary is in zone 0.
type setup struct {
	layout       layout
	replicaZones []int
	voterZones   []int // of the sentinels, or of the Cluster's other primaries

	downAfter   time.Duration // how long a primary must be unresponsive to be replaced
	syncTime    time.Duration // until a primary has sent its snapshot
	loadTime    time.Duration // until the replica has loaded it
	replTimeout time.Duration
	backlogTTL  time.Duration
	nodeTimeout time.Duration

	closesLinks   bool // a partition closes the replicas' connections
	sharesRoute   bool // the address also moves in a zone that is cut off
	isDragonfly   bool
	hidesReplicas bool // replica-announced no
	hidesHosts    bool // cluster-preferred-endpoint-type unknown-endpoint
	hasAlias      bool // one sentinel spells the primary differently

	ttl          time.Duration
	acks         int     // how many replicas must acknowledge a lease
	plainClients float64 // with acks, the share of the instances that don't require them

	elections        int
	otherClients     float64 // the share of clients that a Store cannot move
	commands         float64 // the share of the others that replace their connections, as leader does
	listsOneSentinel bool

	keepsTerms bool // all faults are routine operations
}

func (r *run) drawSetup() setup {
	s := setup{
		replicaZones:     pick(r, []int{1}, []int{1}, []int{1, 2}, []int{1, 2}, []int{1, 0}, pick(r, []int{1, 2, 2}, []int{1, 2, 0})),
		downAfter:        pick(r, 3500*time.Millisecond, 5*time.Second, 5*time.Second, 15*time.Second),
		syncTime:         pick(r, time.Second, 5*time.Second, 12*time.Second),
		loadTime:         pick(r, 0, 0, 4*time.Second),
		replTimeout:      time.Minute,
		backlogTTL:       time.Hour,
		nodeTimeout:      15 * time.Second,
		sharesRoute:      r.chance(0.3),
		hidesReplicas:    r.chance(0.2),
		hidesHosts:       r.chance(0.2),
		hasAlias:         r.chance(0.2),
		ttl:              r.drawTTL(),
		elections:        pick(r, 1, 1, 1, 2),
		otherClients:     0.25,
		commands:         0.25,
		listsOneSentinel: r.chance(0.3),
	}
	r.chooseLayout(&s, address, sentinels, sentinels, cluster)
	return s
}

func (r *run) drawTTL() time.Duration {
	const usual = leaderelection.DefaultLockTTL
	return pick(r, usual, usual, usual, 3*time.Second, r.seconds(3, 10), r.seconds(10, 60), time.Minute).Round(tick)
}

// requireAcks follows the manual, which allows all replicas, or all but one.
func (r *run) requireAcks() {
	all := len(r.replicaZones)
	r.acks = pick(r, all, all-1, all-1, all-1)
	if r.acks < 1 {
		r.acks = all
	}
	r.plainClients = pick(r, 0, 0, 0, 0.4)
}

// A mode says which instances require acknowledgments.
type mode int

const (
	withoutAcks mode = iota
	withAcks
	mixed
)

func (s setup) mode() mode {
	switch {
	case s.acks == 0:
		return withoutAcks
	case s.plainClients == 0:
		return withAcks
	default:
		return mixed
	}
}

// policy has the default durations, apart from the lease.
func (s setup) policy() timing.Policy {
	p, _ := timing.New(s.ttl, leaderelection.DefaultHeartbeatInterval, leaderelection.DefaultRetryInterval, timing.Margin(s.ttl))
	return p
}

// survivable is the longest outage in which a leader keeps its term, if reconnecting takes a second.
func (s setup) survivable() time.Duration {
	p := s.policy()
	return p.TTL - p.Margin - p.Heartbeat - time.Second
}

// stretch lengthens a fault that suits the default lease, so that it outlasts a longer quarantine too.
func (s setup) stretch(d time.Duration) time.Duration {
	return d + max(s.ttl-leaderelection.DefaultLockTTL, 0)
}

func (r *run) chooseLayout(s *setup, layouts ...layout) {
	s.layout = pick(r, layouts...)
	switch s.layout {
	case address:
		s.voterZones = nil
	case sentinels:
		s.voterZones = pick(r, []int{0, 1, 2}, []int{0, 1, 2}, []int{0, 1, 2}, []int{0, 0, 1, 2}, []int{0, 0, 1, 1, 2})
	case cluster:
		s.voterZones = pick(r, nil, []int{1, 2}, []int{1, 2}, []int{0, 1, 2})
	}
}

func (s setup) hasVoters() bool { return len(s.voterZones) > 0 }

func (s setup) String() string {
	parts := []string{
		fmt.Sprintf("%s, replicas in the zones %v, voters in %v", s.layout, s.replicaZones, s.voterZones),
		fmt.Sprintf("lease %v, %d acknowledgments", s.ttl, s.acks),
		fmt.Sprintf("failover after %v, sync %v, load %v", s.downAfter, s.syncTime, s.loadTime),
		fmt.Sprintf("repl-timeout %v, repl-backlog-ttl %v", s.replTimeout, s.backlogTTL),
	}
	for _, trait := range []struct {
		applies bool
		text    string
	}{
		{applies: s.closesLinks, text: "a partition closes connections"},
		{applies: s.isDragonfly, text: "Dragonfly"},
		{applies: s.layout == sentinels && s.hidesReplicas, text: "unannounced replicas"},
		{applies: s.layout == sentinels && s.hasAlias, text: "two spellings of the primary"},
		{applies: s.layout == sentinels && s.listsOneSentinel, text: "clients list one sentinel"},
		{applies: s.layout == cluster, text: fmt.Sprint("cluster-node-timeout ", s.nodeTimeout)},
		{applies: s.layout == cluster && s.hidesHosts, text: "nodes without addresses"},
	} {
		if trait.applies {
			parts = append(parts, trait.text)
		}
	}
	return strings.Join(parts, "; ")
}

// build starts servers that have been running and in sync for an hour.
func (r *run) build() {
	primary := r.addServer(0, nil)
	primary.started = -time.Hour
	primary.view = view{owner: primary}
	r.newest = primary
	r.operator = operator{host: host{name: "operator", zone: 2}, primary: primary, routes: [zones]*server{primary, primary, primary}}
	for _, zone := range r.replicaZones {
		primary.hasBacklog = true
		replica := r.addServer(zone, primary)
		replica.id = primary.id
		r.connectReplica(replica)
		replica.uplink.hasAcked = true
	}
	for _, zone := range r.voterZones {
		if r.layout == cluster {
			r.voters = append(r.voters, &voter{process: r.newProcess("node", zone, 6379), view: primary.view})
		} else {
			r.addSentinel(zone, primary, 0)
		}
	}
	for _, s := range r.sentinels {
		r.sayHello(s)
	}
	if r.layout == sentinels && r.hasAlias {
		pick(r, r.sentinels...).usesAlias = true
	}
}
