package doctor

import (
	"fmt"
	"strconv"
	"strings"
)

// isReader reports whether a replica's line in INFO describes a reader: a tool that copies the data,
// such as redis-cli --rdb or RedisShake. Redis and Sentinel list a reader as a replica with port 0,
// but it cannot be promoted, so the instances ignore it (see redisprimary.ParseServer).
func isReader(line string) bool { return strings.Contains(line, ",port=0,") }

// readers returns the lines of INFO that describe readers.
func (t *redisTarget) readers() (lines []string) {
	for field, line := range t.info {
		if strings.HasPrefix(field, "slave") && isReader(line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// hasNoReplica reports whether INFO shows that no replica is connected, apart from readers.
func (t *redisTarget) hasNoReplica() bool {
	return t.info["connected_slaves"] == strconv.Itoa(len(t.readers()))
}

// checkAcksOfReaders reports whether readers can help a lease to reach t.acks, and warns in r if so.
// WAIT counts a reader that reports its offset, as RedisShake does and redis-cli does not. ready is
// how many replicas can acknowledge a lease now.
func (t *redisTarget) checkAcksOfReaders(r *Result, ready int64) (areCounted bool) {
	var acknowledging int64
	for _, line := range t.readers() {
		if t.isReady(line) && !strings.Contains(line, ",offset=0,") {
			acknowledging++
		}
	}
	if acknowledging == 0 || ready+acknowledging < t.acks {
		return false
	}
	r.warn(fmt.Sprintf("%d tool(s) that copy the data, such as RedisShake, acknowledge leases as replicas do, "+
		"so WithReplicaAcks may not prevent two leaders", acknowledging),
		"disconnect the tools from the primary, and repeat this check")
	return true
}
