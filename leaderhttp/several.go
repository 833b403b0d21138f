package leaderhttp

import (
	"fmt"
	"maps"
	"slices"

	"example.com/leaderelection"
)

// count notes which elections take part. One that follows another is no second one. h.mu is held.
func (h *Handler) count(event leaderelection.Event) {
	switch event.Kind {
	case leaderelection.CampaignStarted, leaderelection.Refused, leaderelection.Renewed: // the first may be dropped
		h.running[event.Election] = event.Key
	case leaderelection.GaveUp, leaderelection.Left:
		delete(h.running, event.Election)
	case leaderelection.JobDone, leaderelection.Drained: // a run that the store has not noted ends without JobDone
		if event.Per > 0 {
			delete(h.running, event.Election)
		}
	}
}

// warning is "" unless several elections take part. h.mu is held.
func (h *Handler) warning() string {
	if len(h.running) < 2 {
		return ""
	}
	names := slices.Collect(maps.Values(h.running))
	return fmt.Sprintf("one leaderhttp.Handler observes %d elections, such as %q and %q, and can answer for one only: "+
		"give each its own; for shards, ask the metrics", len(names), slices.Min(names), slices.Max(names))
}

func (h *Handler) leadsOnlySome() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	led := 0
	for election := range h.running {
		if election.IsLeader() {
			led++
		}
	}
	return 0 < led && led < len(h.running)
}
