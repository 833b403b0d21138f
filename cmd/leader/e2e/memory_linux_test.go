package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"example.com/leaderelection/internal/testkit/testenv"
)

func TestLeaderAndGuardianReleaseUnusedMemory(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	leader := startRun(t, redisWithoutQuarantine(t).URL(), append(longTTL, readLineCommand...)...)
	for _, pid := range []int{leader.Pid, guardianOf(t, leader)} {
		await(t, "the resident size to drop 2 MB below its peak", func() bool {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			_, sizes, _ := strings.Cut(string(status), "VmHWM:")
			var peak, now int
			if _, err := fmt.Sscanf(sizes, "%d kB\nVmRSS: %d", &peak, &now); err != nil {
				t.Skipf("cannot read the process's memory use: %v", err)
			}
			return now < peak-2000
		})
	}
}
