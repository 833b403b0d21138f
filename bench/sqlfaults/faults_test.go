//go:build linux || darwin

package sqlfaults

import "time"

// faults is the table that runs on both servers. The elections have the default durations, and the
// pools have the defaults of database/sql unless a row says otherwise.
var faults = []fault{
	// A firewall forgets the open connections. The more the pool keeps, the more calls hang.
	{name: "silent connections of a leader", workload: steady{leads: 1, inject: silence}},
	{name: "silent connections of a follower", workload: steady{follows: 1, inject: silence}},
	{name: "silent pool", client: client{idle: 8}, workload: steady{leads: 8, follows: 8, inject: silenceFullPool(8)}},
	{
		name:     "silent pool of pq", // lib/pq cannot interrupt a call on a silent connection
		client:   client{idle: 8, usesPQ: true},
		workload: steady{leads: 8, follows: 8, inject: silenceFullPool(8)},
	},
	{
		name:     "silent pool with its listener",
		client:   client{idle: 8, listensOnPool: true},
		workload: steady{leads: 8, follows: 8, inject: silenceFullPool(8)},
	},

	// The disk is slow.
	{name: "600ms commits", workload: steady{leads: 4, follows: 8, inject: slowCommits(600 * time.Millisecond)}},
	{name: "2s commits with 16 elections", workload: steady{leads: 16, inject: slowCommits(2 * time.Second)}},
	{name: "2s commits with 200 elections", isHeavy: true, workload: steady{leads: 200, inject: slowCommits(2 * time.Second)}},
	{name: "refused logins on a slow disk", workload: steady{leads: 16, inject: refuseLoginsOnSlowDisk}},
	{name: "shutdown on a slow disk", workload: shutdown{leads: 64, commit: 300 * time.Millisecond}},
	{
		name:     "rolling update on a slow disk",
		isHeavy:  true,
		workload: rollingUpdate{shards: 320, commit: 100 * time.Millisecond, maxGap: 5 * time.Second},
	},

	// The server is busy, or stops for a moment.
	{name: "lookups in a 3s stall", isHeavy: true, workload: lookups{stall: 3 * time.Second}},
	{name: "followers that start together", isHeavy: true, workload: newFollowers{elections: 120}},

	// Another session holds locks.
	{name: "locked rows", workload: steady{leads: 8, follows: 16, inject: lockRows(2), mayLose: 2}},
	{name: "locked history", workload: steady{leads: 8, follows: 16, inject: lockTable("leader_events")}},
	{name: "locked member list", workload: steady{leads: 8, follows: 16, inject: lockTable("leader_candidates")}},
	{name: "locked records for 4s", workload: steady{leads: 8, follows: 16, inject: lockRecordsFor(4 * time.Second)}},

	// An operator restores a backup.
	{name: "loaded dump", isHeavy: true, needsMySQL: true, workload: loadedDump{leads: 20}},

	// The network is slow.
	{name: "1s responses", workload: steady{leads: 4, inject: slowResponses(time.Second)}},
	{name: "4s logins", client: client{login: 4 * time.Second}, workload: steady{leads: 4, follows: 8}},
	{name: "distant elections", client: client{roundTrip: 50 * time.Millisecond}, workload: steady{leads: 50, follows: 50}},
	{
		name:     "distant burst",
		isHeavy:  true,
		client:   client{roundTrip: 50 * time.Millisecond},
		workload: burst{jobs: 100, within: 5 * time.Second},
	},

	// The application changes or uses the pool.
	{name: "rotation to a new user", client: client{idle: 8}, workload: steady{leads: 8, follows: 16, inject: rotateUser}},
	{
		name:     "saturated pool",
		client:   client{idle: 4, open: 4},
		workload: steady{leads: 8, follows: 16, inject: saturatePool(8, 300*time.Millisecond)},
	},
}
