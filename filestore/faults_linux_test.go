//go:build !race

package filestore

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/scenario"
	"example.com/leaderelection/internal/testkit/testenv"
)

// These tests run real processes. Each test ends by checking that there were never two leaders. As for
// the other stores, they run without the race detector, which makes the checker fall behind.

// LockTTL values. A leader that must keep its term through a fault needs a long one.
const (
	short = 2 * time.Second
	long  = 6 * time.Second
)

func play(t *testing.T, ttl time.Duration, test func(s *scenario.Scenario, dir string)) {
	t.Helper()
	t.Parallel()
	scenario.Play(t, func(t scenario.Attempt) {
		dir := filepath.Join(fastDir(t), "store")
		settings := scenario.Settings(dir, ttl)
		settings.Pace = 2 * time.Millisecond // the candidates of all tests share the CPU
		test(scenario.Start(t, settings), dir)
	})
}

// deleteAll retries, because running candidates create files while the directory is being deleted.
func deleteAll(t testing.TB, dir string) {
	t.Helper()
	await.Success(t, "the deletion of the directory", func() error { return os.RemoveAll(dir) })
}

func TestGracefulStop(t *testing.T) {
	play(t, long, func(s *scenario.Scenario, _ string) { s.GracefulStop() })
}

func TestF41KilledLeader(t *testing.T) {
	play(t, long, func(s *scenario.Scenario, _ string) { s.KilledLeader() })
}

func TestF01PausedLeader(t *testing.T) {
	play(t, short, func(s *scenario.Scenario, _ string) { s.PausedLeader() })
}

func TestF15DirectoryIsDeleted(t *testing.T) {
	testenv.SkipIfShort(t)
	play(t, long, func(s *scenario.Scenario, dir string) {
		leader, tenure := s.Leader()
		for _, m := range s.Others(leader) {
			m.Kill() // a follower remembers the term
		}
		leader.Freeze() // a renewal would write the record again
		deleteAll(s.T, dir)
		newcomer := s.Join("newcomer")
		s.Await("the newcomer's first bid", scenario.Slack, func() bool {
			latest, _ := s.History.Latest()
			return latest.Process == newcomer.Name || s.Observed(newcomer, leaderelection.Following, 0)
		})
		leader.Thaw()
		s.ExpectStillLeader(tenure, s.TTL())
	})
}

func TestF40DirectoryIsDeletedAndTheLeaderDies(t *testing.T) {
	play(t, short, func(s *scenario.Scenario, dir string) { s.LostRecordOfADeadLeader(func() { deleteAll(s.T, dir) }) })
}

func TestNemesis(t *testing.T) {
	testenv.SkipIfShort(t)
	play(t, short, func(s *scenario.Scenario, dir string) {
		s.Nemesis(scenario.Faults{
			"none":              func(*rand.Rand) func() { return func() {} },
			"directory deleted": func(*rand.Rand) func() { deleteAll(s.T, dir); return func() {} },
			// Restoring can fail halfway, because the candidates keep writing.
			"backup copied over": func(*rand.Rand) func() { restore := backUp(s.T, dir); return func() { _ = restore() } },
			"backup restored": func(*rand.Rand) func() {
				restore := backUp(s.T, dir)
				return func() { deleteAll(s.T, dir); _ = restore() }
			},
		})
	})
}
