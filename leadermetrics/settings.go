package leadermetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// settings is the metric whose labels say what the instances of an election must agree on.
type settings struct {
	gauge *prometheus.GaugeVec
	shown map[string][4]string // the labels of each election's one series
}

func newSettings(gauge *prometheus.GaugeVec) settings {
	return settings{gauge, map[string][4]string{}}
}

// observe shows a location only while the store answers. One that is kept would differ from the others' after the
// next failover.
func (s settings) observe(name string, event leaderelection.Event) {
	if event.Candidate.Sharding.Of != "" { // the election of the whole speaks for its shards, which may be thousands
		return
	}
	switch event.Kind {
	case leaderelection.CampaignStarted, leaderelection.Refused, leaderelection.Renewed, leaderelection.AttemptFailed:
		s.show(name, event, event.State.Location)
	case leaderelection.TermEnded, leaderelection.GaveUp:
		if event.Per > 0 { // nobody misses a job's instance between the runs
			s.drop(name)
		} else {
			s.show(name, event, contract.Location{})
		}
	case leaderelection.Left, leaderelection.JobDone:
		s.drop(name)
	}
}

func (s settings) show(name string, event leaderelection.Event, at contract.Location) {
	labels := [4]string{name, event.Candidate.TTL.String(), labelOf(at.Server), labelOf(at.Database)}
	if labels != s.shown[name] {
		s.gauge.WithLabelValues(labels[:]...).Set(1) // first, so that no scrape finds none
		s.drop(name)
		s.shown[name] = labels
	}
}

func (s settings) drop(name string) {
	if labels, ok := s.shown[name]; ok {
		s.gauge.DeleteLabelValues(labels[:]...)
		delete(s.shown, name)
	}
}
