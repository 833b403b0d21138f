package replicasim

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"example.com/leaderelection/internal/redisregister"
)

// This file has the commands that a data node executes.

// A record is the stored value of an election; see swap.lua in package redisregister.
type record struct {
	token, server string
	stamp, lease  int64 // in ms
	lock, text    string
}

var noRecord = record{token: "-", server: "-"}

var (
	errReplica  = errors.New("READONLY this server is a replica, so its data may be out of date")
	errReplaced = errors.New("READONLY new connections lead to another primary")
)

func (r *run) timeOn(s *server) time.Time { return r.began.Add(r.now + s.skew) }

// eval executes a script of the Store.
func (r *run) eval(s *server, e redisregister.Eval) (any, error) {
	switch {
	case r.isClusterDown(s):
		return nil, errors.New("CLUSTERDOWN The cluster is down")
	case e.ByHash && len(e.Keys) >= 3:
		return r.swap(s, e.Keys[2], e.Args)
	case strings.Contains(e.Script, "'INFO'"):
		return r.info(s), nil
	default: // the scripts for the member list and for notifications
		return int64(1), nil
	}
}

// swap follows swap.lua, without its history and other programs' locks.
func (r *run) swap(s *server, key string, args []string) (any, error) {
	if s.primary != nil {
		return nil, errReplica
	}
	if args[len(args)-1] == s.id {
		return nil, errReplaced
	}
	stored, ok := s.records[key]
	if !ok {
		stored = noRecord
	}
	lossSigns, memory := "", "ever"
	switch {
	case stored.server == "-" && s.previousID == "":
		memory = strconv.Itoa(int((r.now - s.started) / time.Second))
	case stored.server == "-":
		lossSigns = s.previousID
		memory = "0"
	case stored.server != s.id:
		memory = "0"
	}
	clock := r.timeOn(s)
	now := clock.UnixMilli()
	stored.stamp = min(stored.stamp, now)
	version := func() string { return stored.token + "/" + s.id + "/" + lossSigns + "/" }

	var written int64
	var replication any = ""
	if s.hasBacklog && !r.isDragonfly {
		replication = r.info(s)
	}
	isRead := args[0] == ""
	isHeld := stored.lock != "" && stored.stamp+stored.lease > now
	switch {
	case isRead:
	case stored.token == args[1]:
		written = 1
	case args[0] == version() && (args[7] == "" || !isHeld):
		written = 1
		isStamped := args[3] != "" && args[3] != "-"
		lock := args[4]
		if lock == "" && !isStamped && stored.server == s.id {
			replication = int64(0) // a release does not look
		}
		stored.token = args[1]
		stored.text = args[2]
		stored.lease = millisecondsIn(stored.text, "Lease")
		if isStamped {
			var err error
			stored.server, err = r.stampOf(s, stored, args)
			if err != nil {
				return nil, err
			}
			stored.stamp = now
			lossSigns = ""
			memory = "ever"
			if stored.server != s.id {
				memory = "0"
			}
		}
		if lock != "=" {
			stored.lock = lock
		}
		s.isWritten = true
	}
	if ok || written == 1 {
		s.records[key] = stored
	}
	text := stored.text
	if written == 1 {
		text = ""
	}
	return []any{
		written, version(), text, now - stored.stamp, memory, clock.Unix(), int64(clock.Nanosecond() / 1000),
		int64(0), "", int64(0), "", replication,
	}, nil
}

// millisecondsIn returns a duration in a record.
func millisecondsIn(text, field string) int64 {
	_, rest, _ := strings.Cut(text, `"`+field+`":`)
	nanoseconds, _ := strconv.ParseInt(rest[:max(0, strings.IndexAny(rest, ",}"))], 10, 64)
	return (nanoseconds + 999_999) / 1_000_000
}

// info returns the fields of INFO that concern replication.
func (r *run) info(s *server) string {
	text := append(make([]byte, 0, 320), "#\r\n"...)
	field := func(name, value string) {
		text = append(append(append(append(text, name...), ':'), value...), "\r\n"...)
	}
	role, secondOffset := "master", "-1"
	if s.primary != nil {
		role = "slave"
	}
	if s.previousID != "" {
		secondOffset = "1"
	}
	field("run_id", s.runID)
	field("sync_full", strconv.Itoa(s.syncs))
	field("role", role)
	field("connected_slaves", strconv.Itoa(len(s.links)))
	for i, l := range s.links {
		field("slave"+strconv.Itoa(i), r.describeLink(s, l))
	}
	field("master_replid", s.id)
	field("master_replid2", s.previousID)
	field("second_repl_offset", secondOffset)
	return string(text)
}

func (r *run) describeLink(s *server, l *link) string {
	port, state, offset := "6379", "online", "0"
	if l.replica.hasNoPort {
		port = "0"
	}
	if l.online > r.now {
		state = "wait_bgsave"
	}
	if l.hasAcked {
		offset = "1"
	}
	return "ip=" + l.replica.name + ",port=" + port + ",state=" + state + ",offset=" + offset + ",lag=" + strconv.Itoa(r.lag(s, l))
}

// command executes a command of a check.
func (r *run) command(s *server, args []string) (any, error) {
	switch args[0] {
	case "INFO", "EVAL":
		return r.info(s), nil
	case "CLUSTER":
		return r.slots(s.view), nil
	case "TIME":
		clock := r.timeOn(s)
		return []any{clock.Unix(), int64(clock.Nanosecond() / 1000)}, nil
	case "MGET":
		values := make([]any, len(args)-1)
		for i, key := range args[1:] {
			if stored, ok := s.records[key]; ok {
				values[i] = fmt.Sprintf("%s %s %d 0 {}", stored.token, stored.server, stored.stamp)
			}
		}
		return values, nil
	default:
		panic("the model lacks the command " + args[0])
	}
}
