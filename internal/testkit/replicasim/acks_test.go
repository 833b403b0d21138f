package replicasim

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"example.com/leaderelection/internal/redisregister"
)

// This file has the model of WAIT, and the part of swap.lua that depends on acknowledgments.

// acknowledging returns the replicas that would acknowledge a write of the primary at once.
func (r *run) acknowledging(p *server) (replicas []*server) {
	for _, l := range p.links {
		isInSync := l.replica.uplink == l && l.loaded <= r.now && !l.replica.neverReports
		if isInSync && r.respondsTo(&p.host, &l.replica.process) {
			replicas = append(replicas, l.replica)
		}
	}
	return replicas
}

// EvalAndWait sends WAIT on the script's connection. Like redisstore, it ends that wait before the client's timeout.
func (c *client) EvalAndWait(ctx context.Context, e redisregister.Eval) (reply any, acknowledged int64, err error) {
	e.WaitTimeout = min(e.WaitTimeout, readTimeout/2)
	return c.evalWithRetries(ctx, e)
}

// A wait is one execution of WAIT. It blocks even if the script has written nothing, as it can in Redis 7.0.
type wait struct {
	election     string
	needed       int
	until        time.Duration
	acknowledged map[*server]bool
}

// poll collects acknowledgments, and reports whether the wait has ended. A replica has the write before
// it acknowledges it.
func (c *client) poll(s *server, w *wait) (hasEnded bool) {
	evidence := c.seen.latest[w.election]
	for _, replica := range c.acknowledging(s) {
		c.replicate(s, replica.uplink)
		w.acknowledged[replica] = true
		evidence.lastJoined = max(evidence.lastJoined, replica.added)
		if (s.isNewcomer || replica.isNewcomer) && c.hasServersForTwo(nil) {
			evidence.needsSurplus = true
		}
	}
	c.seen.latest[w.election] = evidence
	return len(w.acknowledged) >= w.needed || c.now >= w.until
}

// block continues a WAIT for which too few replicas have acknowledged at once.
func (c *client) block(ctx context.Context, open *conn, w *wait) error {
	for hasEnded := false; !hasEnded; {
		if err := c.sleepUntil(ctx, min(c.clock()+tick, w.until), w.until); err != nil {
			return err
		}
		_, err := c.send(ctx, open, w.election, func(s *server, _ time.Duration) (any, error) {
			hasEnded = c.poll(s, w)
			return nil, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// stampOf returns the server's ID for a write that restarts a record's age, or the mark of a new primary
// to which too few replicas have connected.
func (r *run) stampOf(s *server, stored record, args []string) (string, error) {
	needed, _ := strconv.Atoi(args[3])
	connected := 0
	for _, l := range s.links {
		if !l.replica.hasNoPort || l.online <= r.now {
			connected++
		}
	}
	if stored.server == s.id || connected >= needed {
		return s.id, nil
	}
	now := r.timeOn(s).UnixMilli()
	since := now
	mark := "alone:" + s.id + ":"
	if text, isMarked := strings.CutPrefix(stored.server, mark); isMarked {
		since, _ = strconv.ParseInt(text, 10, 64)
	}
	writesLease := args[4] != "" && args[4] != "="
	if !writesLease && now-since > millisecondsIn(args[2], "Quarantine") {
		return "", fmt.Errorf("NOREPLICAS too few replicas are connected to acknowledge a lease (%d of %d)", connected, needed)
	}
	return fmt.Sprint(mark, since), nil
}
