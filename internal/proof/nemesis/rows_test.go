//go:build linux || darwin

package nemesis

import (
	"testing"
	"time"

	"example.com/leaderelection/internal/contest"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/internal/proof/scene"
)

// LockTTLs. Whoever is to lead on through something needs the time for it.
const (
	short = 3 * time.Second
	long  = 2 * short
)

// play has three candidates take part in an election on a server of their own.
func play(t *testing.T, ttl time.Duration, test func(*scene.Scene, *redistest.Server)) {
	t.Helper()
	t.Parallel()
	scene.Play(t, func(t scene.Attempt) {
		server := redistest.Start(t, redistest.WithAOF())
		test(scene.Start(t, scene.Settings("nemesis", ttl), server.Addr()), server)
	})
}

func TestGracefulStopHandsOver(t *testing.T) {
	play(t, short, func(s *scene.Scene, _ *redistest.Server) { s.GracefulStop() })
}

func TestF41DeadLeaderIsSucceededAtOnce(t *testing.T) {
	play(t, long, func(s *scene.Scene, _ *redistest.Server) { s.KilledLeader() })
}

func TestF01PausedLeader(t *testing.T) {
	play(t, short, func(s *scene.Scene, _ *redistest.Server) { s.PausedLeader() })
}

func TestF04BlackHole(t *testing.T) {
	play(t, short, func(s *scene.Scene, _ *redistest.Server) { s.LeaderInABlackHole() })
}

func TestF11RedisRestartsEmpty(t *testing.T) {
	play(t, long, func(s *scene.Scene, server *redistest.Server) { s.LostRecord(server.RestartEmpty) })
}

// The snapshot says that a process leads which has lost its lease since, and still runs.
func TestF12OldSnapshotOfALeaderThatWakesUp(t *testing.T) {
	play(t, long, func(s *scene.Scene, server *redistest.Server) {
		first, reign := s.Leader()
		server.SaveSnapshot()
		fault := contest.Now()
		first.Freeze()
		next := s.Successor(reign, fault)

		server.RestartFromSnapshot()
		first.Thaw()

		s.LeadsOn(next, s.TTL()*3/2)
	})
}

// All connections hang, and go-redis' own time-outs are ten minutes here: see TestMain.
func TestF30StopWhileRedisHangs(t *testing.T) {
	play(t, short, func(s *scene.Scene, server *redistest.Server) {
		leader, reign := s.Leader()
		follower := s.Others(leader)[0]

		server.Pause()
		leader.Stop()
		follower.Stop()
		s.Await("the leader's exit", scene.Slack, leader.HasEnded)
		s.Await("the follower's exit", scene.Slack, follower.HasEnded)

		resumed := contest.Now()
		server.Resume()
		s.Successor(reign, resumed)
	})
}
