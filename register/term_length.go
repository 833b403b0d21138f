package register

import (
	"time"

	"example.com/leaderelection/contract"
)

// The history dates each event by when the server writes it. A stalled server writes a renewal,
// release or grant long after it was sent (F06 in docs/design/failures.md), so the outage would
// count as part of the term that ended in it. The end of a term therefore also stores the longest
// that the term can have lasted, and the code that reads the history applies that limit (see
// limitLength).

// bidTime returns the time from which a term's maximum length counts. A term's number is normally the
// time at which its bid was sent. The start in the history can be much later, because the grant may
// have been delayed by an earlier stall.
func bidTime(term int64) time.Time { return time.UnixMicro(term) }

// maxLength returns the longest that the record's term can have lasted, or 0 if that is unknown. A
// term ends at most one lease after its last renewal was sent, and e.Stamp is when that renewal was
// sent, in Unix microseconds. The length includes the time that the term's work takes to stop,
// during which the leader keeps renewing.
func (e Entry) maxLength(end contract.End) time.Duration {
	if e.Memory != Forever || e.Quarantine > 0 { // the server may have lost later renewals
		return 0
	}
	renewed := time.UnixMicro(e.Stamp)
	// If the server has no clock, e.Stamp comes from the leader's clock. If that clock is behind,
	// the term would seem to end too early, and the history would show a time without a leader. So
	// use e.written if that is later. It is when this process noticed the renewal, if this process
	// could tell that the leader's clock was wrong.
	if e.written.After(renewed) {
		renewed = e.written
	}
	latest := renewed.Add(e.Lease)
	// A finished job is recorded even if its lease expired while it drained. Code that reads the
	// history subtracts the whole drain (end.Drained) from the term's end to find when the work
	// stopped, so the limit must leave room for it.
	if end.Done != nil && !end.Done.Undone {
		latest = latest.Add(end.Drained)
	}
	return max(0, latest.Sub(bidTime(e.Term)))
}

// limitLength moves the end of a term back, so that the term lasts no longer than maxLength. It does
// nothing if maxLength is 0.
func limitLength(term *contract.TermRecord, maxLength time.Duration) {
	latest := bidTime(term.Term).Add(maxLength)
	// The limit can precede the start if the server wrote the grant after its lease would have expired.
	if shortest := term.Began.Add(term.Drained); latest.Before(shortest) {
		latest = shortest
	}
	if maxLength > 0 && term.Ended.After(latest) {
		term.Ended = latest
	}
}
