//go:build unix

package run

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// maxAncestors limits the search, in which a reused PID could otherwise form a cycle.
const maxAncestors = 100

// isHeldByAncestor reports whether this process runs under a leader command that holds the lease of
// key. Each leader command overwrites LEADER_KEY, so if leader commands are nested, the keys of the
// outer ones appear only in the environments of this process's ancestors. Without /proc, only the
// innermost key is found.
func isHeldByAncestor(key string) bool {
	if isUnderLeaderOf(key, os.Environ()) {
		return true
	}
	pid := os.Getppid()
	for n := 0; pid > 0 && n < maxAncestors; n++ {
		env, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // fails for another user's process
		if isUnderLeaderOf(key, strings.Split(string(env), "\x00")) {
			return true
		}
		pid = parentOf(pid)
	}
	return false
}

// isUnderLeaderOf reports whether env is the environment of a process that runs under a leader
// command for key. LEADER_KEY alone does not show that, because users also set it in place of
// --key, so LEADER_TERM must be set too.
func isUnderLeaderOf(key string, env []string) bool {
	isTerm := func(entry string) bool {
		term, ok := strings.CutPrefix(entry, "LEADER_TERM=")
		return ok && term != ""
	}
	return slices.Contains(env, "LEADER_KEY="+key) && slices.ContainsFunc(env, isTerm)
}

// parentOf returns the PID of a process's parent, or 0 if it is unknown.
func parentOf(pid int) (parent int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "\nPPid:")
	_, _ = fmt.Sscan(rest, &parent)
	return parent
}
