package redisusers

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/storecases"
)

// StartSentinels starts a Sentinel deployment in which only the administrator can log in.
func StartSentinels(t *testing.T, replicas int) *redistest.Sentinels {
	t.Helper()
	s := redistest.StartSentinels(t, replicas, redistest.WithAdmin(admin, adminPassword))
	TurnOffDefault(t, s.Servers...)
	return s
}

// CreateOnSentinels creates and saves the user that docs/stores/redis-users.md describes for
// sentinels.
func CreateOnSentinels(t *testing.T, s *redistest.Sentinels, user, password string) {
	t.Helper()
	adapt := strings.NewReplacer("elector", user, ">…", ">"+password)
	Enter(t, adapt.Replace(block(t, "ACL SETUSER elector on >… allchannels")), s.Monitors()...)
}

// ReplacePrimary performs a planned failover, and then kills the old primary.
func ReplacePrimary(s *redistest.Sentinels) {
	old := s.Primary()
	s.Failover()
	old.Kill() // would otherwise accept writes until the sentinels demote it
	s.AwaitPrimary(old)
}

// A SentinelRotation tests a rotation of logins under Sentinel. It replaces the users of
// docs/stores/redis-users.md both on the data nodes and on the sentinels, where the same user has a
// different password. The test ends with a failover.
type SentinelRotation struct {
	storecases.Rotation
	Sentinels *redistest.Sentinels
}

const sentinelPasswordPrefix = "sentinel-"

// NewSentinelRotation starts the servers. Each of the additions is the start of an optional rule in
// docs/stores/redis-users.md, such as +wait, which each user on the data nodes also gets.
func NewSentinelRotation(t *testing.T, additions ...string) *SentinelRotation {
	t.Helper()
	s := StartSentinels(t, 1)
	r := &SentinelRotation{Sentinels: s}
	r.AddUser = func(user, password string) {
		Change(t, Create(t, "elector", user, password), s.Servers...)
		for _, rule := range additions {
			Change(t, Addition(t, "elector", user, rule), s.Servers...)
		}
		CreateOnSentinels(t, s, user, sentinelPasswordPrefix+password)
	}
	r.RemoveUser = func(user string) {
		Change(t, "ACL DELUSER "+user, s.Servers...)
		Enter(t, "ACL DELUSER "+user+"\nSENTINEL FLUSHCONFIG", s.Monitors()...)
	}
	r.FailOver = func() {
		user, _, _ := r.Login(t.Context())
		subscriber := regexp.MustCompile(` sub=[1-9].* user=` + user + `\b`)
		await.That(t, "a subscription to a sentinel as "+user, func() bool { return subscriber.MatchString(s.SentinelClients()) })
		ReplacePrimary(s)
	}
	return r
}

// SentinelLogin returns the current login of the sentinels.
func (r *SentinelRotation) SentinelLogin(ctx context.Context) (user, password string, err error) {
	user, password, err = r.Login(ctx)
	return user, sentinelPasswordPrefix + password, err
}
