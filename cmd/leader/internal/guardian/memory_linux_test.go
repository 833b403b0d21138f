package guardian

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

func TestMemoryLimitIsTheLowestKnownLimit(t *testing.T) {
	const v1, v2 = "sys/fs/cgroup/memory/", "sys/fs/cgroup/"
	for name, test := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"the machine's":      {"0::/a", map[string]string{v2 + "a/memory.max": "max\n"}, 8 << 20},
		"its own":            {"0::/a/b", map[string]string{v2 + "a/b/memory.max": "100\n", v2 + "a/memory.max": "200\n"}, 100},
		"an ancestor's":      {"0::/a/b", map[string]string{v2 + "a/b/memory.max": "200\n", v2 + "a/memory.max": "100\n"}, 100},
		"in a container":     {"0::/", map[string]string{v2 + "memory.max": "100\n"}, 100},
		"version 1":          {"4:memory:/a\n0::/", map[string]string{v1 + "a/memory.stat": "rss 1\nhierarchical_memory_limit 100\nswap 2\n"}, 100},
		"and in a container": {"4:cpu,memory:/docker/a", map[string]string{v1 + "memory.stat": "hierarchical_memory_limit 100\n"}, 100},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:   8192 kB\nMemFree: 1 kB\n")}, "proc/self/cgroup": {Data: []byte(test.groups)}}
		for file, text := range test.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := memoryLimit(root); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestCommandScoreJustOutweighsTheSupervisors(t *testing.T) {
	for _, test := range []struct {
		own   int
		limit int64
		want  int
	}{{0, 256 << 20, 250}, {-997, 256 << 20, -747}, {0, 1 << 40, 1}, {990, 256 << 20, 1000}, {-1000, 256 << 20, -1000}, {5, 0, 5}} {
		if got := commandScore(test.own, test.limit); got != test.want {
			t.Errorf("commandScore(%d, %d) = %d, want %d", test.own, test.limit, got, test.want)
		}
	}
}

func TestScoreOfTheCommandIsAboveThatOfItsGuardian(t *testing.T) {
	score := func(file string) int {
		text, _ := os.ReadFile(file)
		n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		return n
	}
	own := score("/proc/self/oom_score_adj")
	if own == neverKilled || own == killedFirst || os.WriteFile("/proc/self/oom_score_adj", []byte(strconv.Itoa(own)), 0) != nil {
		t.Skip("the score can't be raised here")
	}
	file := filepath.Join(t.TempDir(), "score")
	g, err := run(t, Lease{Ask: fromNow(time.Hour), Kill: fromNow(time.Hour)}, "sh", "-c", `cat /proc/self/oom_score_adj >"$0"`, file)
	must.Succeed(t, err)
	guardian := score(fmt.Sprintf("/proc/%d/oom_score_adj", g.cmd.Process.Pid))
	outcomeOf(t, g)
	if command := score(file); command <= own || guardian != own {
		t.Errorf("got scores %d (command), %d (guardian) and %d (parent), want only the command's raised", command, guardian, own)
	}
}
