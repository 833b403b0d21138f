package guardian

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// When memory runs short, the kernel kills the process with the highest score: its resident memory, and a thousandth
// of the limit for each point of its oom_score_adj. Beside small workers, that would be leader and its guardian.

// keeperSize is more than either of them has resident, in bytes.
const keeperSize = 64 << 20

// The ends of oom_score_adj.
const (
	neverKilled = -1000
	killedFirst = 1000
)

// raiseScore has the kernel kill what this process starts, until restore is called, before it kills this process or
// its parent. The command inherits the score: if it were set afterwards, its first children would not have it.
func raiseScore() (restore func()) {
	const file = "/proc/self/oom_score_adj"
	text, _ := os.ReadFile(file)
	own, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return func() {}
	}
	set := func(score int) { _ = os.WriteFile(file, []byte(strconv.Itoa(score)), 0) } // a sandbox may refuse: no reason not to run
	set(commandScore(own, memoryLimit(os.DirFS("/"))))
	return func() { set(own) }
}

// commandScore outweighs a keeper, and no more: where the whole machine is short of memory, the command competes
// with its neighbours by this score.
func commandScore(own int, limit int64) int {
	if own == neverKilled || limit <= 0 {
		return own
	}
	return int(min(int64(own)+(1000*keeperSize+limit-1)/limit, killedFirst))
}

// memoryLimit is the least of the machine's memory and the limits of this process's cgroup and its ancestors, in
// bytes; 0 if none is known.
func memoryLimit(root fs.FS) (least int64) {
	note := func(file, label string, unit int64) {
		text, _ := fs.ReadFile(root, file)
		_, rest, _ := strings.Cut(string(text), label)
		number, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
		n, err := strconv.ParseInt(strings.TrimSuffix(number, " kB"), 10, 64) // not "max"
		if err == nil && (least == 0 || n*unit < least) {
			least = n * unit
		}
	}
	note("proc/meminfo", "MemTotal:", 1024)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		// Up to the top, which in a container is its own group, whatever name that has outside.
		for dir, below := path.Join("/", group), ""; dir != below; dir, below = path.Dir(dir), dir {
			switch {
			case controllers == "": // version 2
				note(path.Join("sys/fs/cgroup", dir, "memory.max"), "", 1)
			case slices.Contains(strings.Split(controllers, ","), "memory"): // version 1 also tells of ancestors that can't be seen
				note(path.Join("sys/fs/cgroup/memory", dir, "memory.stat"), "hierarchical_memory_limit", 1)
			}
		}
	}
	return least
}
