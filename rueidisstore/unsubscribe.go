package rueidisstore

import "strings"

// canUnsubscribe reports whether rueidis may send UNSUBSCRIBE on a connection whose latest PING
// returned pingErr. If not, the caller must close the connection instead.
//
// rueidis follows each UNSUBSCRIBE with a PING, and panics in its own goroutine if Redis answers
// them with MISCONF, MASTERDOWN or BUSY. It does not panic if Redis rejects the PING because the
// user may not run that command, so that error is harmless.
//
// Redis can still enter such a state between the caller's PING and the UNSUBSCRIBE. Always closing
// the connection would avoid that race, but the end of each job would then interrupt the
// notifications of all other elections, and make each of them query Redis.
func canUnsubscribe(pingErr error) bool {
	return pingErr == nil || strings.Contains(pingErr.Error(), "'ping'")
}
