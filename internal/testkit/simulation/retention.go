package simulation

import (
	"math/rand/v2"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// This file shortens the record's retention, as the writes of earlier releases can. Bids that are skipped
// or paused then rewrite the record, in competition with leaders and under the other faults.

const shortensRetention = "retention shortened"

// addShortRetentions makes the candidates run jobs, and shortens the retention at random times and
// during pauses.
func (p *Plan) addShortRetentions(rng *rand.Rand) {
	p.doJobs(rng)
	for range 2 + rng.IntN(4) {
		pause := p.newFault("elections paused", rng)
		duringPause := p.newFault(shortensRetention, rng)
		duringPause.At = pause.At + pause.For/2
		p.Faults = append(p.Faults, pause, duringPause, p.newFault(shortensRetention, rng))
	}
	p.onAnyServer(rng)
}

func (w *world) shortenRetention(Fault) {
	w.host.change(func() { w.host.record.Keep = 0 })
}

// checkRetention checks that each write keeps a job's record for long enough.
func (w *world) checkRetention(c register.Change) {
	const month = 30 * 24 * time.Hour
	for _, run := range []*contract.Run{c.Run, c.Undone, c.Started} {
		if run != nil && c.Keep < month+run.Per {
			w.violate("a job's record is kept", "a job with an interval of %v is kept for %v", run.Per, c.Keep)
		}
	}
}
