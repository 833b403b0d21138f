// Package leadermetrics has the metrics of elections for Prometheus.
//
//	metrics := leadermetrics.New()
//	registry.MustRegister(metrics)
//	election, err := leaderelection.New(store, config, leaderelection.WithObserver(metrics))
//
// docs/metrics.md lists them, and deploy/prometheus has alerts that use them.
package leadermetrics

import (
	"errors"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// Metrics is a prometheus.Collector and a leaderelection.Observer. New makes it. One is enough
// for all elections of a program: the label "election" has the name of each. It asks no store.
type Metrics struct {
	registry *prometheus.Registry // of all that follow

	// What an election is asked for at each scrape, so that it is never stale.
	isLeader, leaseRemaining *prometheus.GaugeVec

	settings settings // under mu

	hasLeader, term, draining            *prometheus.GaugeVec
	terms, renewalFailures, quarantines  *prometheus.CounterVec
	termsEnded                           *prometheus.CounterVec
	renewals, drains                     *prometheus.HistogramVec
	jobPer, jobLastRun, jobLastRunFailed *prometheus.GaugeVec

	vectors []vector // all of them

	mu        sync.Mutex
	elections map[string]*leaderelection.Election
	undone    map[string]bool // jobs whose last run could not begin here, and that nobody has begun since
}

// vector is what has a series for each election.
type vector interface {
	DeletePartialMatch(labels prometheus.Labels) int
}

// New makes Metrics, for a registry and for WithObserver.
func New() *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry(), elections: map[string]*leaderelection.Election{}, undone: map[string]bool{}}
	m.isLeader = m.gauge("is_leader", "1 if this instance leads at this moment, else 0.")
	m.leaseRemaining = m.gauge("lease_remaining_seconds", "For how long this instance still leads if it cannot renew its lease. 0 if it does not lead.")
	m.hasLeader = m.gauge("has_leader", "1 if this instance leads or knows who does, else 0.")
	m.term = m.gauge("term", "The number of the latest term that this instance has heard of.")
	m.terms = m.counter("terms_total", "How many terms this instance has begun.")
	m.termsEnded = m.counter("terms_ended_total", "How many terms of this instance have ended, by reason.", "reason")
	m.renewals = m.histogram("renewal_duration_seconds", "How long the store took to confirm a renewal.", 0.0005)
	m.renewalFailures = m.counter("renewal_failures_total", "How many renewals the store did not confirm in time.")
	m.draining = m.gauge("draining", "1 from the end of a term until its work has returned, else 0.")
	m.drains = m.histogram("drain_duration_seconds", "How long the work took to return after the end of its term.", 0.01)
	m.quarantines = m.counter("quarantines_total", "How often this instance had to wait since the store may have forgotten a lease.")
	m.jobPer = m.gauge("job_per_seconds", "For how long a run of this job counts: the time given to Once, or --per.")
	m.jobLastRun = m.gauge("job_last_run_timestamp_seconds", "When the last run of this job began that this instance knows of, in Unix time.")
	m.jobLastRunFailed = m.gauge("job_last_run_failed", "1 if the last run of this job has failed or could not begin, else 0.")
	m.settings = newSettings(m.gauge("settings", "1 while this instance takes part or has failed to. The labels must be the same for all instances.", "lock_ttl", "store_server", "store_database"))
	return m
}

const namespace = "leaderelection"

func keep[V vector](m *Metrics, v V) V {
	m.vectors = append(m.vectors, v)
	return v
}

func (m *Metrics) gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	return keep(m, promauto.With(m.registry).NewGaugeVec(prometheus.GaugeOpts{Namespace: namespace, Name: name, Help: help}, append([]string{"election"}, labels...)))
}

func (m *Metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	return keep(m, promauto.With(m.registry).NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, append([]string{"election"}, labels...)))
}

func (m *Metrics) histogram(name, help string, least float64) *prometheus.HistogramVec {
	return keep(m, promauto.With(m.registry).NewHistogramVec(prometheus.HistogramOpts{
		Namespace: namespace, Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(least, 4, 8),
	}, []string{"election"}))
}

// Forget drops an election that this program takes no part in any more: a deleted tenant's, say. Else
// its metrics say that it has no leader, for as long as the program lives. Call it after Stop has
// returned.
func (m *Metrics) Forget(election string) {
	name := labelOf(election)
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.elections, name)
	delete(m.undone, name)
	m.settings.drop(name)
	for _, v := range m.vectors {
		v.DeletePartialMatch(prometheus.Labels{"election": name})
	}
}

// labelOf is a name as Prometheus takes it: it panics at what isn't UTF-8.
func labelOf(name string) string { return strings.ToValidUTF8(name, "\uFFFD") }

// Describe is prometheus.Collector's.
func (m *Metrics) Describe(descriptions chan<- *prometheus.Desc) { m.registry.Describe(descriptions) }

// Collect is prometheus.Collector's.
func (m *Metrics) Collect(metrics chan<- prometheus.Metric) {
	m.mu.Lock()
	for name, election := range m.elections {
		remaining := election.LeaseRemaining() // which is the answer of IsLeader, too: two questions might have two
		m.leaseRemaining.WithLabelValues(name).Set(remaining.Seconds())
		m.isLeader.WithLabelValues(name).Set(oneIf(remaining > 0))
	}
	m.mu.Unlock()
	m.registry.Collect(metrics)
}

// Observe is leaderelection.Observer's.
func (m *Metrics) Observe(event leaderelection.Event) {
	name := labelOf(event.Key)
	counts := m.follow(name, event)
	switch event.Kind {
	case leaderelection.CampaignStarted:
		m.begin(name)
		if event.Per > 0 {
			m.jobPer.WithLabelValues(name).Set(event.Per.Seconds())
		}
	case leaderelection.Refused:
		m.hasLeader.WithLabelValues(name).Set(oneIf(event.Leader != ""))
		if event.Leader != "" && m.setUndone(name, false) { // another is at it
			m.jobLastRunFailed.WithLabelValues(name).Set(0)
		}
		if event.Term > 0 { // the store may have lost its data, and know of none
			m.term.WithLabelValues(name).Set(float64(event.Term))
		}
	case leaderelection.Following:
		if event.State.Verdict == contract.Quarantined {
			m.quarantines.WithLabelValues(name).Inc()
		}
	case leaderelection.AttemptFailed:
		m.hasLeader.WithLabelValues(name).Set(0)
	case leaderelection.Elected:
		m.hasLeader.WithLabelValues(name).Set(1)
		m.term.WithLabelValues(name).Set(float64(event.Term))
		m.terms.WithLabelValues(name).Inc()
	case leaderelection.Renewed:
		m.renewals.WithLabelValues(name).Observe(event.Elapsed.Seconds())
	case leaderelection.RenewalFailed:
		m.renewalFailures.WithLabelValues(name).Inc()
	case leaderelection.TermEnded:
		m.hasLeader.WithLabelValues(name).Set(0)
		m.draining.WithLabelValues(name).Set(1)
		if why, ok := errors.AsType[*leaderelection.TermError](event.Err); ok {
			m.termsEnded.WithLabelValues(name, why.Reason).Inc()
		}
	case leaderelection.Drained:
		m.draining.WithLabelValues(name).Set(0)
		m.drains.WithLabelValues(name).Observe(event.Elapsed.Seconds())
	case leaderelection.GaveUp, leaderelection.Left: // the program may live on
		m.begin(name)
		m.hasLeader.WithLabelValues(name).Set(oneIf(counts.IsLeader()))
	case leaderelection.JobDone, leaderelection.JobUndone:
		m.hasLeader.WithLabelValues(name).Set(0)
		m.jobLastRun.WithLabelValues(name).Set(float64(event.Run.Began.UnixMilli()) / 1000)
		m.jobLastRunFailed.WithLabelValues(name).Set(oneIf(event.Run.Failed))
		m.setUndone(name, event.Kind == leaderelection.JobUndone)
	}
}

// setUndone returns what was noted before.
func (m *Metrics) setUndone(name string, undone bool) (before bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before = m.undone[name]
	if undone {
		m.undone[name] = true
	} else {
		delete(m.undone, name)
	}
	return before
}

// follow notes whose event it was. Of two candidates for one election in one program, the one
// that leads counts.
func (m *Metrics) follow(name string, event leaderelection.Event) (counts *leaderelection.Election) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if known := m.elections[name]; known == nil || !known.IsLeader() {
		m.elections[name] = event.Election
	}
	if m.elections[name] == event.Election {
		m.settings.observe(name, event)
	}
	return m.elections[name]
}

// begin has everything that is counted begin at 0: Prometheus can't see the first of what was
// not there before.
func (m *Metrics) begin(name string) {
	for _, counter := range []*prometheus.CounterVec{m.terms, m.renewalFailures, m.quarantines} {
		counter.WithLabelValues(name)
	}
	for _, reason := range reasons {
		m.termsEnded.WithLabelValues(name, reason)
	}
	for _, gauge := range []*prometheus.GaugeVec{m.hasLeader, m.draining} {
		gauge.WithLabelValues(name)
	}
	m.renewals.WithLabelValues(name)
	m.drains.WithLabelValues(name)
}

// reasons are those of leaderelection.TermError.
var reasons = []string{
	contract.ReasonExpired, contract.ReasonDeposed, contract.ReasonFinished, contract.ReasonResigned,
	contract.ReasonSteppedDown, contract.ReasonFailed, contract.ReasonStopped, contract.ReasonStuck,
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
