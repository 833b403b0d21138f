package redisregister

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/leaderelection/internal/redisprimary"
)

// visitServer opens a connection, and describes the server that it reaches. If that is a primary other
// than current, it also looks up the given elections there.
//
// It tries each of the addresses, because one sentinel's name for a server may not work on this machine.
// Without any, it uses the client's single address. See readInfo for the key.
func visitServer(ctx context.Context, connect Connect, addrs []string, key, current string, elections []string) (visit redisprimary.Visit) {
	if len(addrs) == 0 {
		addrs = []string{""}
	}
	for _, addr := range addrs {
		visit = redisprimary.Visit{}
		err := connect(ctx, addr, func(do Command) error {
			info, err := readInfo(do, key)
			visit.Server = redisprimary.ParseServer(info)
			if err != nil || !visit.IsPrimary || visit.ID == current {
				return err
			}
			visit.Stamps, err = readStamps(do, elections)
			if err == nil && visit.Predecessor != current {
				visit.Clock, err = readClock(do)
			}
			return err
		})
		visit.Err = err
		if visit.ID != "" {
			break
		}
	}
	return visit
}

const replicationScript = `return redis.call('INFO', 'replication')`

// readInfo returns all of INFO if key is empty. Otherwise it reads the section on replication with a
// script, which goes where that election's scripts go: through a proxy that does not forward INFO, or
// to the target of a slot that is being migrated.
func readInfo(do Command, key string) (info string, err error) {
	var reply any
	if key != "" {
		reply, err = do("EVAL", replicationScript, "1", NamesOf(key).Copy)
	}
	if key == "" || (err != nil && isEvalForbidden(err)) { // as for the users of queries and admin commands
		reply, err = do("INFO")
	}
	info, _ = reply.(string)
	return info, err
}

// recordsPerRead keeps one MGET from blocking Redis.
const recordsPerRead = 500

func readStamps(do Command, elections []string) (map[string]redisprimary.Stamp, error) {
	stamps := make(map[string]redisprimary.Stamp, len(elections))
	for chunk := range slices.Chunk(elections, recordsPerRead) {
		args := []string{"MGET"}
		for _, key := range chunk {
			args = append(args, NamesOf(key).Copy)
		}
		records, err := readList(do, len(chunk), args...)
		if err != nil {
			return nil, err
		}
		for i, record := range records {
			text, _ := record.(string)
			stamps[chunk[i]] = parseStamp(text)
		}
	}
	return stamps, nil
}

// parseStamp reads the start of a stored record; see HEADER in swap.lua.
func parseStamp(record string) redisprimary.Stamp {
	fields := strings.SplitN(record, " ", 4)
	if len(fields) < 4 {
		return redisprimary.Stamp{}
	}
	milliseconds, _ := strconv.ParseInt(fields[2], 10, 64)
	return redisprimary.Stamp{Server: fields[1], Time: time.UnixMilli(milliseconds)}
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
