// Package checker runs candidates as separate processes and detects whether two of them ever
// believed that they were the leader at the same time. Separate processes let the demo and the
// tests kill, freeze and partition candidates.
//
// Each process ([Run]) joins an election and calls IsLeader in a tight loop. It run-length encodes
// the results ([Sampler]) and prints them as JSON lines ([Record]). The parent ([Start]) collects
// the lines from all processes ([History]) and checks them for violations ([Judge]). Parent and
// candidates are the same program, which calls Run when it finds [Settings] in its environment.
//
// All times come from the machine's monotonic clock, which is shared by all processes and keeps
// running while one of them is paused. A process can be paused between reading the clock and
// calling IsLeader, so a period of leadership is measured from just after its first true result to
// just before its last one. Every reported overlap is therefore real.
package checker
