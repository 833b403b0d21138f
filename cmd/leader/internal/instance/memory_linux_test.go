package instance

import (
	"slices"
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
