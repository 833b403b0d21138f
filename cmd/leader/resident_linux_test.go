package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestOnlyWhatTheFileHasTooIsShed(t *testing.T) {
	const smaps = `10-20 r-xp 0 fe:00 7 /leader
Anonymous: 0 kB
20-30 r--p 0 fe:00 7 /with a breakpoint
Anonymous: 4 kB
30-40 r-xp 0 00:00 0
Anonymous: 0 kB
40-50 rw-p 0 fe:00 7 /leader
Anonymous: 0 kB
50-60 r-xp 0 fe:00 8 /libc.so
Anonymous: 0 kB
`
	if got := unchanged(smaps, 0x10, 0x20, 0x30, 0x40); !slices.Equal(got, []mapping{{0x10, 0x20}}) {
		t.Errorf("%x", got)
	}
}

func TestBothKeepersShedTheirProgram(t *testing.T) {
	t.Parallel()
	leader := run(t, settledRedis(t).URL(), append(unhurried, reader...)...)
	for _, pid := range []int{leader.Pid, guardianOf(t, leader)} {
		await(t, "2 MB less than at its peak", func() bool {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			_, sizes, _ := strings.Cut(string(status), "VmHWM:")
			var peak, now int
			if _, err := fmt.Sscanf(sizes, "%d kB\nVmRSS: %d", &peak, &now); err != nil {
				t.Skipf("this system doesn't tell: %v", err)
			}
			return now < peak-2000
		})
	}
}
