package redisregister

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/register"
)

// maxDuration is the maximum LockTTL and RetryInterval. They are limited because the scripts
// compute expiry times from them.
const maxDuration = 10 * 365 * 24 * time.Hour

// Check implements [register.Checker].
func (r *Register) Check(candidate contract.Candidate) error {
	if err := errors.Join(r.server.Check(), r.checkAcks()); err != nil {
		return err
	}
	if r.checks.IsCopy {
		return fmt.Errorf("redis: a copy of a Sentinel client would stay on the old primary after a failover: "+
			"give elections their own client from %s", r.checks.Constructor)
	}
	if r.checks.Constructor != "" && r.checksReplicas() {
		return fmt.Errorf("redis: this Sentinel client hides its sentinels, so a network partition could cause two leaders: "+
			"give elections their own client from %s, and don't wrap or copy it; or use WithReplicaAcks", r.checks.Constructor)
	}
	for name, value := range map[string]time.Duration{"LockTTL": candidate.TTL, "RetryInterval": candidate.Retry} {
		if value > maxDuration {
			return fmt.Errorf("redis: %s is %v: use at most %v (ten years)", name, value, maxDuration)
		}
	}
	for _, key := range NamesOf(candidate.Key).Keys() {
		if key == candidate.InfoKey {
			return fmt.Errorf("redis: RedisInfoKeyName %q collides with one of the election's own keys: choose another name", key)
		}
	}
	return nil
}

// isValidRecord reports whether the numbers and times in r are in range, so that the election rules
// can safely calculate with them and encode them again. A record that was edited by hand may
// contain values that are out of range.
func isValidRecord(r register.Record) bool {
	durations := []time.Duration{r.TTL, r.Lease, r.Quarantine, r.SeenTTL, r.Keep}
	times := []time.Time{r.Since, r.Reserved, r.Expired}
	if r.Pause != nil {
		times = append(times, r.Pause.Since, r.Pause.Until)
	}
	if r.Best != nil {
		times = append(times, r.Best.Until)
	}
	for _, run := range []*contract.Run{r.Run, r.Undone} {
		if run != nil {
			times = append(times, run.Began, run.Ended)
		}
	}
	if r.Starts != nil {
		times = append(times, r.Starts.Latest.Began, r.Starts.Latest.Ended)
	}
	if r.Next != nil {
		times = append(times, r.Next.Due, r.Next.Stored, r.Next.Replaces)
	}
	return min(r.Term, r.SeenTerm, r.Stamp, int64(r.Brief)) >= 0 && slices.Min(durations) >= 0 && slices.Max(durations) <= 2*maxDuration &&
		!slices.ContainsFunc(times, func(t time.Time) bool { return !isEncodable(t) })
}

// isEncodable reports whether t can be encoded as JSON. encoding/json decodes some times that it
// refuses to encode.
func isEncodable(t time.Time) bool {
	_, offset := t.Zone()
	return t.Year() >= 0 && t.Year() <= 9999 && max(offset, -offset) < 24*60*60
}
