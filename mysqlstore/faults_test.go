//go:build linux || darwin

package mysqlstore_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/mysqltest"
	"example.com/leaderelection/internal/testkit/scenario"
	"example.com/leaderelection/internal/testkit/sqltest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests run real processes against a dedicated server. Each test ends by checking that there
// were never two leaders.

// LockTTL values. A leader that must keep its term through a fault needs a long one.
const (
	short = 4 * time.Second
	long  = 10 * time.Second
)

func runScenario(t *testing.T, ttl time.Duration, test func(*scenario.Scenario, *mysqltest.Server)) {
	t.Helper()
	t.Parallel()
	scenario.Play(t, func(t scenario.Attempt) {
		server := start(t.T)
		s := fixtureOn(t.T, server).AfterQuarantine() // avoids the first leader's wait of a whole lease
		test(scenario.Start(t, scenario.Settings(s.Key, ttl), server.Addr()), server)
	})
}

func TestF04BlackHole(t *testing.T) {
	testenv.SkipIfShort(t)
	runScenario(t, short, func(s *scenario.Scenario, _ *mysqltest.Server) { s.LeaderInABlackHole() })
}

func TestF17ServerRestarts(t *testing.T) {
	testenv.SkipIfShort(t)
	runScenario(t, long, func(s *scenario.Scenario, server *mysqltest.Server) {
		s.ShortOutage(server.Kill, func() {
			time.Sleep(s.TTL() / 3) // long enough for a renewal to fail
			server.Restart()
		})
	})
}

func TestF17ServerHangsForLongerThanALease(t *testing.T) {
	testenv.SkipIfShort(t)
	runScenario(t, short, func(s *scenario.Scenario, server *mysqltest.Server) {
		s.LongOutage(server.Pause, server.Resume)
	})
}

func TestNemesis(t *testing.T) {
	testenv.SkipIfShort(t)
	runScenario(t, sqltest.TTL, func(s *scenario.Scenario, server *mysqltest.Server) {
		db := admin(s.T, server)
		db.SetMaxIdleConns(0) // idle connections break when the server is killed
		s.Nemesis(scenario.Faults{
			"none":            func(*rand.Rand) func() { return func() {} },
			"kill -9":         func(*rand.Rand) func() { server.Kill(); return server.Restart },
			"SIGSTOP":         func(*rand.Rand) func() { server.Pause(); return server.Resume },
			"backup restored": func(*rand.Rand) func() { return server.Copy() },
			"read-only": func(*rand.Rand) func() {
				execute(s.T, db, "SET GLOBAL read_only = 1")
				return func() { execute(s.T, db, "SET GLOBAL read_only = 0") }
			},
			"tables locked": func(*rand.Rand) func() {
				conn, err := db.Conn(s.T.Context())
				must.Succeed(s.T, err)
				_, err = conn.ExecContext(s.T.Context(), "LOCK TABLES jobs.leader_elections WRITE")
				must.Succeed(s.T, err)
				return func() { _ = conn.Close() }
			},
			"tables emptied": func(*rand.Rand) func() {
				execute(s.T, db, "TRUNCATE jobs.leader_elections", "TRUNCATE jobs.leader_terms")
				return func() {}
			},
		})
	})
}
