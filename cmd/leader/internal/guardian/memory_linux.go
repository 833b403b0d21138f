package guardian

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// When memory runs out, the kernel kills the process with the highest OOM score. The score is the
// process's resident memory plus a thousandth of the memory limit for each point of oom_score_adj.
// If the command's processes are small, the victims would be the leader process and its guardian.

// maxSupervisorRSS is an upper bound on the resident memory of the leader process or its guardian,
// in bytes.
const maxSupervisorRSS = 64 << 20

// The range of oom_score_adj.
const (
	neverKilled = -1000
	killedFirst = 1000
)

// raiseScore raises this process's oom_score_adj until restore is called. Processes started in the
// meantime inherit the value, so the kernel kills them before the guardian or its parent. Setting
// the command's score after starting it would miss its first children.
func raiseScore() (restore func()) {
	const file = "/proc/self/oom_score_adj"
	text, _ := os.ReadFile(file)
	own, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return func() {}
	}
	// Best effort; a sandbox can deny it.
	set := func(score int) { _ = os.WriteFile(file, []byte(strconv.Itoa(score)), 0) }
	set(commandScore(own, memoryLimit(os.DirFS("/"))))
	return func() { set(own) }
}

// commandScore returns the oom_score_adj for the command, given the guardian's oom_score_adj (own)
// and the memory limit in bytes. The result is just high enough that the OOM killer picks the
// command rather than the guardian or its parent, even if one of those uses maxSupervisorRSS bytes.
// A higher value would make the command a likelier victim than unrelated processes when the whole
// machine runs out of memory.
func commandScore(own int, limit int64) int {
	if own == neverKilled || limit <= 0 {
		return own
	}
	return int(min(int64(own)+(1000*maxSupervisorRSS+limit-1)/limit, killedFirst))
}

// memoryLimit returns the smallest of the machine's memory and the limits of this process's cgroup
// and its ancestors, in bytes. It returns 0 if none of them is known.
func memoryLimit(root fs.FS) (limit int64) {
	consider := func(file, label string, unit int64) {
		text, _ := fs.ReadFile(root, file)
		_, rest, _ := strings.Cut(string(text), label)
		number, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
		// Fails for "max", which means no limit.
		n, err := strconv.ParseInt(strings.TrimSuffix(number, " kB"), 10, 64)
		if err == nil && (limit == 0 || n*unit < limit) {
			limit = n * unit
		}
	}
	consider("proc/meminfo", "MemTotal:", 1024)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		// Walk up to the root. Inside a container, the root is the container's own cgroup, whatever
		// its path is on the host.
		for dir, below := path.Join("/", group), ""; dir != below; dir, below = path.Dir(dir), dir {
			switch {
			case controllers == "": // cgroup v2
				consider(path.Join("sys/fs/cgroup", dir, "memory.max"), "", 1)
			case slices.Contains(strings.Split(controllers, ","), "memory"):
				// This is cgroup v1. Its hierarchical limit includes the limits of ancestors that
				// are not visible from inside a container.
				consider(path.Join("sys/fs/cgroup/memory", dir, "memory.stat"), "hierarchical_memory_limit", 1)
			}
		}
	}
	return limit
}
