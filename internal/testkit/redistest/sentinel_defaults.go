package redistest

import "time"

// UseDefaultTimings gives the sentinels the timings of an installation that has not been tuned. A
// failover then takes over 30 seconds, and one that fails is retried only after six minutes.
func (s *Sentinels) UseDefaultTimings() {
	s.t.Helper()
	s.DownAfter = 30 * time.Second
	s.SetDownAfter(s.DownAfter)
	for _, sentinel := range s.sentinels {
		sentinel.must("SENTINEL", "SET", masterName, "failover-timeout", "180000")
		sentinel.must("SENTINEL", "DEBUG", "publish-period", "2000", "info-period", "10000")
	}
}
