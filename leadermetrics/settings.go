package leadermetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// settings is a metric that exposes, as labels, the settings that must be the same on all instances
// of an election.
type settings struct {
	gauge  *prometheus.GaugeVec
	labels map[string][4]string // the labels of each election's only series
}

func newSettings(gauge *prometheus.GaugeVec) settings {
	return settings{gauge, map[string][4]string{}}
}

// observe updates the metric for an event. The labels for the store's location are exported only
// while the store responds. Otherwise, after a failover, this instance's stale location would
// appear to conflict with that of the other instances.
func (s settings) observe(name string, event leaderelection.Event) {
	// A group can have thousands of shards, so only the group's election is exported.
	if event.Candidate.Sharding.Of != "" {
		return
	}
	if event.State.Verdict == contract.Done {
		// The job needs no run now, so this instance makes no store calls until the job is due, and
		// its labels could become stale. A job that has never run sends no JobDone event that would
		// remove them.
		s.drop(name)
		return
	}
	switch event.Kind {
	case leaderelection.CampaignStarted, leaderelection.Refused, leaderelection.Renewed, leaderelection.AttemptFailed:
		s.set(name, event, event.State.Location)
	case leaderelection.TermEnded, leaderelection.GaveUp:
		if event.Per > 0 {
			// The election is a job, whose instances need not be running between its runs.
			s.drop(name)
		} else {
			s.set(name, event, contract.Location{})
		}
	case leaderelection.Left, leaderelection.JobDone:
		s.drop(name)
	}
}

func (s settings) set(name string, event leaderelection.Event, at contract.Location) {
	labels := [4]string{name, event.Candidate.TTL.String(), labelOf(at.Server), labelOf(at.Database)}
	if labels != s.labels[name] {
		s.gauge.WithLabelValues(labels[:]...).Set(1) // add before dropping, so every scrape sees a series
		s.drop(name)
		s.labels[name] = labels
	}
}

func (s settings) drop(name string) {
	if labels, ok := s.labels[name]; ok {
		s.gauge.DeleteLabelValues(labels[:]...)
		delete(s.labels, name)
	}
}
