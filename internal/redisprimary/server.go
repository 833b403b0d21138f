package redisprimary

import (
	"strconv"
	"strings"
	"time"
)

// Server is what INFO says about a server.
type Server struct {
	ID          string // the replication ID, which a replica shares with its primary
	RunID       string
	IsPrimary   bool
	Predecessor string          // the ID of the primary that it replicated from, or ""
	Connected   int             // its replicas, including those that are syncing
	Syncs       int             // how often a replica has connected
	Lags        []time.Duration // for how long each replica has been silent, in whole seconds
}

// ParseServer reads any sections of INFO.
func ParseServer(info string) (s Server) {
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch name {
		case "master_replid":
			s.ID = value
		case "run_id":
			s.RunID = value
		case "role":
			s.IsPrimary = value == "master"
		case "master_replid2":
			s.Predecessor = value
		case "connected_slaves":
			s.Connected = number(value)
		case "sync_full", "sync_partial_ok":
			s.Syncs += number(value)
		}
		// A reader without a port, such as redis-cli --replica, cannot be promoted.
		if strings.Contains(value, "state=online,") && !strings.Contains(value, ",port=0,") {
			_, lag, _ := strings.Cut(value, ",lag=")
			s.Lags = append(s.Lags, time.Duration(number(lag))*time.Second)
		}
	}
	// A server without a predecessor reports an ID of all zeros. A managed service that hides the IDs
	// may report the same value for both, and must not look as if it had been promoted from itself.
	if strings.Trim(s.Predecessor, "0") == "" || s.Predecessor == s.ID {
		s.Predecessor = ""
	}
	return s
}

// number parses the first of the values in text, and returns 0 if that is not a number.
func number(text string) int {
	text, _, _ = strings.Cut(text, ",")
	n, _ := strconv.ParseInt(text, 10, 32)
	return int(n)
}

// A Visit is what a check or a search has found on the server that it reached.
type Visit struct {
	Server

	// These are read only from a primary other than the one that the client uses.
	Clock  time.Time        // zero if it was promoted from that one
	Stamps map[string]Stamp // by election

	Err error // the ID is empty unless only the stamps could not be read
}

// A Stamp says which primary has last granted or renewed an election's lease, or started its
// quarantine. It is zero for a missing record.
type Stamp struct {
	Server string
	Time   time.Time
}

// isUsedBy reports whether an election uses the visited server instead of the one with the ID old. If
// the visited server was not promoted from old, it may be the original primary after a failover was
// undone. It then still has stamps from before the failover, so only recent ones count.
func (v Visit) isUsedBy(election, old string, ttl time.Duration) bool {
	stamp := v.Stamps[election]
	return stamp.Server == v.ID && (v.Predecessor == old || v.Clock.Sub(stamp.Time) < ttl)
}
