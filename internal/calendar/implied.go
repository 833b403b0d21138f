package calendar

import "time"

// ImpliedBy returns the key of [Units] that the form of a due time implies, such as [Hour] for
// ":30" and [Week] for "Sun 23:30". It returns false if due is not valid for any period.
func ImpliedBy(due string) (per time.Duration, ok bool) {
	for per := range Units { // no due time is valid for two periods
		if _, ok := parseDue(per, due); ok && due != "" {
			return per, true
		}
	}
	return 0, false
}
