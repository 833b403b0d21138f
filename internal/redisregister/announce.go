package redisregister

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
)

// Describe implements [register.Announcer]. It is used when the election's lock key in Redis is
// held by a program that does not use this library (F35 in docs/design/failures.md). If that
// program has stored a LeaderInfo for the same instance under infoKey, Describe copies the details
// into *leader.
func (r *Register) Describe(ctx context.Context, infoKey string, leader *contract.Leader) {
	var announced leaderelection.LeaderInfo
	text, err := r.server.Get(ctx, infoKey)
	if err != nil || json.Unmarshal(text, &announced) != nil || announced.InstanceID != leader.InstanceID {
		return
	}
	announced.Term = 0
	if _, err := json.Marshal(announced); err == nil { // fails for a time that JSON cannot represent
		*leader = contract.Leader(announced)
	}
}

// Announce implements [register.Announcer]. It writes LeaderInfo to RedisInfoKeyName, with the same
// TTL as the lease.
func (r *Register) Announce(ctx context.Context, lease contract.Lease, heartbeat time.Time) error {
	text, err := json.Marshal(leaderelection.LeaderInfo{
		InstanceID: lease.ID, Hostname: lease.Hostname, StartedAt: lease.Since, LastHeartbeat: heartbeat, Term: lease.Term,
		Address: lease.Address, About: lease.About,
	})
	if err != nil {
		return fmt.Errorf("redis: encoding LeaderInfo: %w", err)
	}
	return r.announce(ctx, lease, string(text))
}

// Retract implements [register.Announcer]. It deletes the LeaderInfo unless a later term wrote it.
func (r *Register) Retract(ctx context.Context, lease contract.Lease) error {
	return r.announce(ctx, lease, "")
}

func (r *Register) announce(ctx context.Context, lease contract.Lease, text string) error {
	args := []string{text, strconv.FormatInt(lease.Term, 10), milliseconds(lease.TTL)}
	_, _, err := r.run(ctx, announceScript, Eval{Keys: []string{lease.InfoKey}, Args: args})
	return err
}
