//go:build linux || darwin

package e2e

import (
	"io/fs"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/releases"
	"example.com/leaderelection/internal/testkit/scenario"
)

// Candidates of both versions are killed, stopped and frozen, and whoever is started again changes its
// version. So do operators, who pause the election. There are never two leaders, and nothing is
// forgotten that the release knows of.
func TestFaultsBesideReleases(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release releases.Release, old string) {
		var candidates [2]string
		for i, version := range []string{release.Commit, releases.Today} {
			candidates[i] = releases.Build(t, version, nemesisFolder(t, version), "test", "-c")
		}
		scenario.Play(t, func(t scenario.Attempt) {
			server := redistest.Start(t.T, redistest.WithAOF())
			besideFaults(t, beside{patientURL(server), [2]string{old, os.Args[0]}}, server, candidates, release)
		})
	})
}

func besideFaults(t scenario.Attempt, b beside, server *redistest.Server, candidates [2]string, release releases.Release) {
	const key = "nightly"
	b.start(t.T, 0, "once", "--key", key, "--ttl", "2s", "--per", "1h", "--", "true").expectStatus(0)
	run := b.status(t.T, 0, key).Job

	s := scenario.StartEmpty(t, scenario.Settings(key, 2*time.Second), server.Addr())
	lives := map[string]int{"b": 1} // so that not all are of one version at first
	s.Program = func(id string) string {
		lives[id]++
		version := lives[id] % 2
		t.Logf("%s is of the version %s", id, [...]string{release.Version, "of today"}[version])
		return candidates[version]
	}
	for _, id := range []string{"a", "b", "c"} {
		s.Join(id)
	}

	faults := scenario.Faults{
		"none":    func(*rand.Rand) func() { return func() {} },
		"kill -9": func(*rand.Rand) func() { server.Kill(); return server.RestartKeepingData },
		"SIGSTOP": func(*rand.Rand) func() { server.Pause(); return server.Resume },
		"pause": func(dice *rand.Rand) func() {
			asks := dice.IntN(2)
			b.ask(t.T, asks, append([]string{"pause", "--key", key, "--by", "alice"}, []string{"--keep-leader"}[:dice.IntN(2)]...)...)
			m := s.Others(nil)[dice.IntN(3)]
			m.Kill()
			s.Join(m.Settings.ID)
			if dice.IntN(2) == 0 {
				server.Kill()
				server.RestartKeepingData()
			}
			return func() {
				if now := b.status(t.T, 1-asks, key); now.Pause == nil || now.Pause.By != "alice" {
					t.Errorf("the pause is forgotten: %+v", now)
				}
				b.ask(t.T, 1-asks, "resume", "--key", key)
			}
		},
	}
	for name, fault := range faults {
		faults[name] = func(dice *rand.Rand) func() {
			heal := fault(dice)
			return func() {
				heal()
				now := b.status(t.T, dice.IntN(2), key).Job
				if now != nil {
					now.OverdueAt = run.OverdueAt // it is later while somebody leads
					if release.Format == 1 {
						now.Per = 0 // which that release doesn't tell
					}
				}
				if now == nil || *now != *run {
					t.Errorf("the run of the job %+v has become %+v", run, now)
				}
			}
		}
	}
	s.Nemesis(faults)
}

// nemesisFolder returns where a commit keeps package nemesis, which moved after v0.4.0.
func nemesisFolder(t *testing.T, commit string) string {
	tree := releases.Tree(t, commit)
	folders, err := fs.Glob(os.DirFS(tree), "internal/*/nemesis")
	if err != nil || len(folders) != 1 {
		t.Fatalf("got the folders %q and error %v in %s, want one package nemesis", folders, err, tree)
	}
	return folders[0]
}
