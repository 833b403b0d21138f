package register

import (
	"context"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/hooks"
)

// extensionBackoff is how long a process waits after a failed attempt to extend a record's retention.
const extensionBackoff = time.Hour

// extendRetention is called with the entry on which a bid was skipped or paused, and rewrites the record
// if it would expire too early. It writes in the background, because the refusal must reach the bidder
// even if the write fails or hangs, as it does on a full disk or a locked row.
func (s *Store) extendRetention(ctx context.Context, bid contract.Bid, entry Entry) {
	key := bid.Key
	extend := extensionRule(bid.Job)
	if change, _, _ := extend(entry); change == nil || !s.startExtension(key) {
		return
	}
	hooks.InBackground(ctx, func(ctx context.Context) {
		if _, _, err := s.apply(ctx, request{key: key}, extend); err == nil {
			s.finishExtension(key)
		}
	})
}

// startExtension reports whether an extension may start, because no recent one has failed or is still
// running.
func (s *Store) startExtension(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.cache[key]
	if k == nil || time.Since(k.extensionStarted) < extensionBackoff {
		return false
	}
	k.extensionStarted = time.Now()
	return true
}

func (s *Store) finishExtension(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k := s.cache[key]; k != nil {
		k.extensionStarted = time.Time{}
	}
}

// extensionRule returns the rule that raises the retention for a refused bid. That is needed if the
// job's period has become longer than the last run's, or if the record's last writer did not derive
// the retention from its contents.
func extensionRule(job contract.Job) rule {
	return func(e Entry) (*Change, contract.Verdict, error) {
		var needed time.Duration
		if e.Run != nil {
			needed = retentionOf(job.Per, job.Period)
		}
		c := e.change()
		c.retain(e, needed)
		// Nothing depends on the grace, so callers whose periods differ by less don't have to write.
		if c.Keep-jobGrace <= e.Keep {
			return nil, 0, nil
		}
		return c, 0, nil
	}
}
