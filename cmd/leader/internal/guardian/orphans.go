//go:build unix

package guardian

import (
	"os"
	"sync/atomic"
	"time"
)

// processTitle is the first argument of a guardian process.
const processTitle = "leader-guardian"

// latestPID is the PID of this process's newest guardian, which readReports reaps.
var latestPID atomic.Int64

// ReapOrphans periodically reaps the zombies that nothing else waits for, until this process exits.
// Once this process has started a guardian, it adopts the orphans of credential plugins. As PID 1 of
// a container, it adopts all orphans, such as those of health probes.
//
// In a guardian, ReapOrphans returns at once, because a guardian keeps its command's zombie so that
// the ID of the command's group cannot be reused.
func ReapOrphans() {
	if os.Args[0] == processTitle {
		return
	}
	var dead map[int]bool
	for range time.Tick(10 * time.Second) {
		dead = reapForgotten(dead, int(latestPID.Load()))
	}
}
