package redisregister

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file has the commands that a check sends on its new connection.

// primary describes a server. It is the zero value for a replica.
type primary struct {
	id          string // the replication ID
	predecessor string // the ID of the primary that this server replicated from, or ""
	replicas    int    // how many replicas are connected
	syncs       int    // how often a replica has connected
}

func readInfo(do Command) (string, error) {
	reply, err := do("INFO")
	info, _ := reply.(string)
	return info, err
}

func infoField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

func parsePrimary(info string) primary {
	field := func(name string) string { return infoField(info, name) }
	number := func(name string) int {
		n, _ := strconv.Atoi(field(name))
		return n
	}
	if field("role") != "master" {
		return primary{}
	}
	p := primary{
		id:          field("master_replid"),
		predecessor: field("master_replid2"),
		replicas:    number("connected_slaves"),
		syncs:       number("sync_full") + number("sync_partial_ok"),
	}
	// A server without a predecessor reports an ID of all zeros. A managed service that hides the
	// IDs may report the same value for both, and must not look as if it had been promoted from
	// itself.
	if strings.Trim(p.predecessor, "0") == "" || p.predecessor == p.id {
		p.predecessor = ""
	}
	return p
}

// A usage says for each election how long ago a primary has stamped its record, that is, has granted
// or renewed its lease or started its quarantine. It omits the elections that were not looked up.
type usage map[string]time.Duration

const neverUsed = time.Duration(math.MaxInt64)

// readUsage looks up which elections use the reached primary instead of the server with the
// replication ID old. An election does so if its usage is below its TTL.
func readUsage(do Command, reached primary, old string, keys []string) (usage, error) {
	headers, err := readHeaders(do, keys)
	if err != nil {
		return nil, err
	}
	ageOf := func(header) time.Duration { return 0 }
	// If the reached server was not promoted from old, it may be the original primary after a
	// failover was undone. It then still has records that it wrote before the failover, so only
	// recent ones show that an election uses it now.
	if reached.predecessor != old {
		now, err := readClock(do)
		if err != nil {
			return nil, err
		}
		ageOf = func(h header) time.Duration { return now.Sub(h.stamp) }
	}
	used := make(usage, len(keys))
	for i, h := range headers {
		used[keys[i]] = neverUsed
		if h.server == reached.id {
			used[keys[i]] = ageOf(h)
		}
	}
	return used, nil
}

// header holds two fields from the start of a stored record (see HEADER in swap.lua): the
// replication ID of the server that last gave the record a timestamp, as a grant or renewal does,
// and that timestamp. It is zero for a missing record.
type header struct {
	server string
	stamp  time.Time
}

// recordsPerRead keeps one MGET from blocking Redis.
const recordsPerRead = 500

// readHeaders returns the header of each election's record.
func readHeaders(do Command, keys []string) ([]header, error) {
	headers := make([]header, 0, len(keys))
	for chunk := range slices.Chunk(keys, recordsPerRead) {
		args := []string{"MGET"}
		for _, key := range chunk {
			args = append(args, NamesOf(key).Copy)
		}
		records, err := readList(do, len(chunk), args...)
		if err != nil {
			return nil, err
		}
		for _, record := range records {
			text, _ := record.(string)
			headers = append(headers, parseHeader(text))
		}
	}
	return headers, nil
}

func parseHeader(record string) header {
	fields := strings.SplitN(record, " ", 4)
	if len(fields) < 4 {
		return header{}
	}
	stamp, _ := strconv.ParseInt(fields[2], 10, 64)
	return header{server: fields[1], stamp: time.UnixMilli(stamp)}
}

func readClock(do Command) (time.Time, error) {
	fields, err := readList(do, 2, "TIME")
	if err != nil {
		return time.Time{}, err
	}
	var p parser
	now := p.clock(fields[0], fields[1])
	return now, p.err
}

// readList executes a command whose reply must have the given length.
func readList(do Command, length int, args ...string) ([]any, error) {
	reply, err := do(args...)
	if err != nil {
		return nil, err
	}
	list, _ := reply.([]any)
	if len(list) != length {
		return nil, fmt.Errorf("invalid reply to %s: got %d values, want %d", args[0], len(list), length)
	}
	return list, nil
}
