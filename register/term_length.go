package register

import (
	"time"

	"example.com/leaderelection/contract"
)

// The history dates each event by when the server writes it. A stalled server writes a renewal,
// release or grant long after it was sent (F06 in docs/design/failures.md), so the outage would
// count as part of the term that ended in it. The end of a term therefore also stores the longest
// that the term can have lasted, and readers apply that limit. Unlike a time relative to the write,
// a length stays correct however late it is written.

// maxLength returns the longest that the record's term can have lasted, or 0 if that is unknown.
// The drained argument is how long the term's work took to stop.
//
// A term ends at most one lease after its last renewal was sent, and e.Stamp is the time of sending.
func (e Entry) maxLength(drained time.Duration) time.Duration {
	if e.Memory != Forever || e.Quarantine > 0 { // the server may have lost later renewals
		return 0
	}
	renewed := time.UnixMicro(e.Stamp)
	// If the server has no clock, the stamp comes from the leader's clock. If that clock is behind,
	// a limit based on it would turn the difference between the clocks into a gap.
	if e.written.After(renewed) {
		renewed = e.written
	}
	return max(0, renewed.Add(e.Lease).Add(drained).Sub(e.Since))
}

// limitLength moves the end of a term back, so that the term lasts no longer than maxLength. It does
// nothing if maxLength or the start of the term is unknown.
func limitLength(term *contract.TermRecord, maxLength time.Duration) {
	if maxLength > 0 && !term.Began.IsZero() && term.Ended.Sub(term.Began) > maxLength {
		term.Ended = term.Began.Add(maxLength)
	}
}
