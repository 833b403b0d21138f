package leadermetrics

import (
	"cmp"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// Options configures [NewWithOptions]. The zero value gives the same result as [New].
type Options struct {
	// AggregateShards exports one set of series for all shards of a group, instead of one for each
	// shard. For the group "ingest", their "election" label is "ingest/*". The series of the group's
	// own election are not affected. Use the same value on all instances of a group. While a rolling
	// update changes it, the NobodyLeads alert can fire falsely.
	AggregateShards bool
}

// shardMetrics is the part of Metrics that concerns package sharding. Its maps are guarded by
// Metrics.mu.
type shardMetrics struct {
	total, led, draining *prometheus.GaugeVec

	// groups is used with AggregateShards. By label, it holds the shards that this instance has
	// led and is still a candidate for, and whether each is draining.
	groups map[string]map[*leaderelection.Election]bool

	// departures is used without AggregateShards. By "election" label, it holds the state that
	// determines when a shard's series are removed after this instance has stopped being a
	// candidate for the shard.
	departures map[string]departure
}

// departure determines when the series of a shard are removed.
type departure struct {
	keepUntil time.Time
	hasLeft   bool
}

// keepAfterFailure is how long the series of a shard outlive a term that ended badly. An instance
// can leave such a shard within seconds, before Prometheus could scrape the reason.
const keepAfterFailure = 2 * time.Minute

func (m *Metrics) newShardMetrics() shardMetrics {
	return shardMetrics{
		total:    m.gauge("shards", "Number of shards in the group. Only with AggregateShards."),
		led:      m.gauge("shards_led", "Number of shards that this instance currently leads. Only with AggregateShards."),
		draining: m.gauge("shards_draining", "Number of shards whose term has ended but whose work has not returned. Only with AggregateShards."),
		groups:   map[string]map[*leaderelection.Election]bool{}, departures: map[string]departure{},
	}
}

// aggregateLabel returns the "election" label for all shards of a group.
func aggregateLabel(group string) string { return labelOf(group) + "/*" }

// observeAggregated adds a shard's event to the series of its group. It is also called for the
// group's own events, so that an instance without shards exports those series too.
func (m *Metrics) observeAggregated(event leaderelection.Event) {
	group := cmp.Or(event.Candidate.Sharding.Of, event.Key)
	name := aggregateLabel(group)
	m.mu.Lock()
	defer m.mu.Unlock()
	shards := m.shards.groups[name]
	if shards == nil {
		shards = map[*leaderelection.Election]bool{}
		m.shards.groups[name] = shards
		m.initCounts(name)
	}
	m.shards.total.WithLabelValues(name).Set(float64(event.Candidate.Sharding.Shards))
	if group == event.Key {
		return
	}
	m.count(name, event)
	switch event.Kind {
	case leaderelection.Left:
		delete(shards, event.Election)
	case leaderelection.TermEnded, leaderelection.Draining:
		shards[event.Election] = true
	case leaderelection.Elected, leaderelection.Drained:
		shards[event.Election] = false
	}
}

// observeDeparture removes the series of a shard when this instance stops being its candidate.
// Otherwise every instance would end up with series for every shard.
func (m *Metrics) observeDeparture(name string, event leaderelection.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.shards.departures[name]
	switch {
	case event.Kind == leaderelection.TermEnded && endedBadly(event.Err), reportsSplitBrain(event):
		d.keepUntil = event.Time.Add(keepAfterFailure)
	case event.Kind == leaderelection.CampaignStarted:
		d.hasLeft = false
	case event.Kind == leaderelection.Left && m.elections[name] == event.Election:
		d.hasLeft = true
	default:
		return
	}
	m.shards.departures[name] = d
	m.dropIfDeparted(name)
}

func endedBadly(cause error) bool {
	termErr, ok := errors.AsType[*leaderelection.TermError](cause)
	return ok && termErr.Reason != contract.ReasonSteppedDown && termErr.Reason != contract.ReasonStopped && termErr.Reason != contract.ReasonFinished
}

// dropIfDeparted removes the series of a shard if this instance has left the shard's election, and
// keepUntil has passed. m.mu must be held.
func (m *Metrics) dropIfDeparted(name string) {
	if d := m.shards.departures[name]; d.hasLeft && !time.Now().Before(d.keepUntil) {
		m.drop(name)
	}
}

// collectShards updates the series of shards before a scrape. m.mu must be held.
func (m *Metrics) collectShards() {
	for name := range m.shards.departures {
		m.dropIfDeparted(name)
	}
	for name, shards := range m.shards.groups {
		var led, draining float64
		for election, isDraining := range shards {
			isLeader := election.IsLeader()
			led += oneIf(isLeader)
			draining += oneIf(isDraining && !isLeader)
		}
		m.shards.led.WithLabelValues(name).Set(led)
		m.shards.draining.WithLabelValues(name).Set(draining)
		m.draining.WithLabelValues(name).Set(min(draining, 1))
	}
}
