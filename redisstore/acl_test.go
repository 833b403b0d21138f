package redisstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/redisusers"
)

// The tests run as the ACL user described in docs/stores/redis-users.md, whose permissions must
// cause no warnings.
func TestDocumentedACLSuffices(t *testing.T) {
	onRedis(t, func(t *fixture) {
		leader, follower := t.withoutQuarantine().candidate("leader", long).win(), t.candidate("follower", long)
		notifications := follower.joinAndWatch()
		must.Be(t, leader.announce(), nil)
		warnings := leader.confirmed.Warning + follower.expectRefused("while the lease is held").Warning + leader.renew("as the documented user").Warning
		if warnings != "" {
			t.Errorf("got warning %q under the documented ACL, want none", warnings)
		}
		leader.release()
		t.awaitNotification("the release", notifications, contract.NotificationVacant)
		elector := redis.NewClient(t.options())
		defer func() { _ = elector.Close() }()
		if err := elector.Do(t.Context(), "CLIENT", "PAUSE", "0").Err(); err == nil || !strings.Contains(err.Error(), "NOPERM") {
			t.Errorf("CLIENT PAUSE as a candidate: got error %v, want NOPERM", err)
		}
	})
}

func TestDocumentedACLAllowsADatabaseNumber(t *testing.T) {
	onRedis(t, func(t *fixture) {
		options := t.options()
		options.DB = 1
		_, err := newStore(t, options).Read(t.Context(), contract.Candidate{Key: "jobs"})
		must.Succeed(t, err)
	})
}

// A read shortens a lock key that would outlast its lease, which a read-only user may not do. The
// key gets that expiry whenever Redis stalls for a few milliseconds in the middle of a renewal.
func TestReadOnlyUserCanReadALockThatOutlastsItsLease(t *testing.T) {
	onRedis(t, func(t *fixture) {
		t.withoutQuarantine().candidate("leader", time.Hour).win()
		t.do("PEXPIRE", "jobs", (2 * time.Hour).Milliseconds())
		t.server.PermitUser(minimalUser, "-pexpire", "-set", "-del")
		found, err := t.store.another().Inspect(t.Context(), "jobs", 0)
		must.Succeed(t, err)
		if found.Leader == nil || found.Leader.InstanceID != "leader" {
			t.Errorf("got leader %+v, want the instance named leader", found.Leader)
		}

		// Another missing permission must not hide another program's lock.
		t.do("SET", "jobs", "another program", "PX", time.Hour.Milliseconds())
		t.server.PermitUser(minimalUser, "-pttl")
		found, err = t.store.another().Inspect(t.Context(), "jobs", 0)
		if err == nil {
			t.Errorf("without PTTL: got leader %+v, want an error", found.Leader)
		}
	})
}

const minimalUser = "minimal"

// electorRules returns the rules of the manual's user for candidates, adapted to an election's name.
func electorRules(t testing.TB, election string) []any {
	t.Helper()
	return redisusers.Rules(t, "elector on", password, "jobs:lock", election, "jobs:leader", election+":info")
}
