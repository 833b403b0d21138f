package register

import (
	"context"
	"time"

	"example.com/leaderelection/internal/hooks"
)

// An expiringHistory is a [Register] that stores the history separately, with its own expiry. A write
// with events sets that expiry to the record's, but other writes, such as renewals, don't.
type expiringHistory interface {
	// ExtendHistory makes the history expire with the record, or after retention if the record has no
	// expiry.
	ExtendHistory(ctx context.Context, key string, retention time.Duration) error
}

// maxHistoryLag is how much earlier than its record a history may expire. A leader therefore extends the
// history once in that time.
const maxHistoryLag = time.Hour

// extendHistory keeps the history for as long as the record, which has just replaced old. It ignores
// errors, because no election depends on the history, and a leader tries again long before it expires.
func (s *Store) extendHistory(ctx context.Context, key string, old *Record, change *Change, now time.Time) {
	history, ok := s.register.(expiringHistory)
	if !ok {
		return
	}
	retention := max(week, change.Keep, 2*change.Lease)
	hasNoHistory := old.isForgotten() || change.Forgets
	isCurrent := len(change.Events) > 0 || hasNoHistory
	if s.updateHistoryExpiry(key, old, now.Add(retention), isCurrent) {
		hooks.InBackground(ctx, func(ctx context.Context) { _ = history.ExtendHistory(ctx, key, retention) })
	}
}

// updateHistoryExpiry reports whether the history must be extended to the record's new expiry, and
// assumes that the caller does so. If isCurrent is true, the history already has that expiry.
func (s *Store) updateHistoryExpiry(key string, old *Record, expiry time.Time, isCurrent bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.cache[key]
	if k == nil {
		return false
	}
	if k.historyExpiry.IsZero() {
		k.historyExpiry = old.expiry()
	}
	// The difference is negative after the clock was set back.
	lags := !isCurrent && expiry.Sub(k.historyExpiry).Abs() >= maxHistoryLag
	if lags || isCurrent {
		k.historyExpiry = expiry
	}
	return lags
}
