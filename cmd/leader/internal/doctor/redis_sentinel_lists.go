package doctor

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// querySentinels returns the view of each Sentinel by its address. Their lists can differ, because
// each remembers every server and Sentinel that it has seen since its last reset.
func (t *redisTarget) querySentinels(ctx context.Context, addrs []string) map[string]sentinelView {
	ctx, cancel := context.WithTimeout(ctx, t.timeout/2)
	defer cancel()
	all := askAll(addrs, func(addr string) sentinelView { return t.querySentinel(ctx, addr) })
	views := make(map[string]sentinelView)
	for i, view := range all {
		views[addrs[i]] = view
	}
	return views
}

func addrOf(entry map[string]string) string { return net.JoinHostPort(entry["ip"], entry["port"]) }

// countSentinelReplicas sets t.known to the most replicas that any Sentinel knows, which is the
// number that the instances expect.
func (t *redisTarget) countSentinelReplicas(r *Result, views map[string]sentinelView) {
	for _, view := range views {
		if view.err != nil {
			continue
		}
		// Unlike the list, num-slaves includes replicas with "replica-announced no", which can
		// be promoted too.
		count := r.number(view.primary["num-slaves"])
		for _, replica := range view.replicas {
			if replica["port"] == "0" { // see isReader
				count--
			}
		}
		if isRedisReply(view.replicasErr) {
			r.unknown("which replicas the Sentinels list", view.replicasErr, grantOnSentinels)
		}
		t.known = knownReplicas{count: max(count, t.known.count), source: "the Sentinels", forget: t.howToReset()}
	}
}

// howToReset returns how to make the Sentinels forget what is gone for good. A Sentinel that is
// reset in a partition would forget the other side.
func (t *redisTarget) howToReset() string {
	return "make sure that the network is not partitioned, and run SENTINEL RESET " + t.Sentinel.MasterName +
		" on every Sentinel, one at a time, 30s apart"
}

func (t *redisTarget) howToRestoreSentinels() string {
	return "start the missing Sentinels. If they are gone for good, as after a pod was replaced, remove them from the URL, " + t.howToReset()
}

// maxPingAge is how long ago a running Sentinel can have answered another's ping, which is sent
// every second.
const maxPingAge = 3 * time.Second

// staleSentinels returns the sorted addresses of the Sentinels that are listed, but down.
//
// An entry gets the flag s_down only after down-after-milliseconds, so missed pings count too,
// unless the doctor has reached that Sentinel. The doctor's own failure to reach it is not enough,
// because the listed address may work only in the Sentinels' network.
func staleSentinels(r *Result, views map[string]sentinelView) (addrs []string) {
	for _, view := range views {
		for _, other := range view.others {
			own, wasAsked := views[addrOf(other)]
			hasResponded := wasAsked && (own.err == nil || isRedisReply(own.err))
			missesPings := r.number(other["last-ok-ping-reply"]) > maxPingAge.Milliseconds()
			if strings.Contains(other["flags"], "s_down") || (missesPings && !hasResponded) {
				addrs = append(addrs, addrOf(other))
			}
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// checkVoters reports Sentinels that count in a vote but cannot vote. shortfall is the
// result of checkMajority.
func (t *redisTarget) checkVoters(r *Result, stale []string, shortfall error) {
	instancesVote := t.acks == 0 && !t.ignoresReplicas
	listed := fmt.Sprintf("the Sentinels still list %d Sentinel(s) that are down (%s)", len(stale), strings.Join(stale, ", "))
	var found cause
	switch {
	case shortfall != nil && instancesVote:
		found.why = "as seen from this machine, " + shortfall.Error() + ", so there is no leader after a failover"
		if len(stale) == 0 {
			r.warn(found.why, "make sure that the URL lists a reachable address for each running Sentinel, and only those")
			return
		}
		found.why = listed + ", and " + found.why
	case len(stale) == 0:
		return
	case instancesVote:
		found.why = listed + ". A new primary needs a majority of all listed Sentinels, and each lease needs half of them " +
			"while a replica is missing, so the loss of another Sentinel can stop all elections"
	default:
		found.why = listed + ". A failover needs a majority of all listed Sentinels, so the loss of another Sentinel can prevent it"
	}
	found.do = t.howToRestoreSentinels()
	r.addProblem(Warn, staleEntries, found)
}

// reportStaleReplicas reports that the Sentinels list more replicas than are ready. The numbers
// reveal a replaced replica before the Sentinels flag it, and even if it is not announced.
func (t *redisTarget) reportStaleReplicas(r *Result, missing int64) {
	r.addProblem(Warn, staleEntries, cause{
		why: fmt.Sprintf("the Sentinels still list %d replica(s) that are missing, so each lease of an instance that starts now needs "+
			"half of all listed Sentinels. The loss of Sentinels can then stop all elections", missing),
		do: t.known.howToRestore(),
	})
}
