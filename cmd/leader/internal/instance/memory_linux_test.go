package instance

import (
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestOnlyUnmodifiedFileMappingsAreShed(t *testing.T) {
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
	if got := cleanMappings(smaps, 0x10, 0x20, 0x30, 0x40); !slices.Equal(got, []mapping{{0x10, 0x20}}) {
		t.Errorf("got %x, want only the mapping from 10 to 20", got)
	}
}

// The kernel and the Go runtime also free memory over time, so this measures just before and after.
func TestDroppingTheProgramFreesItsPages(t *testing.T) {
	residentKB := func() (kB int) {
		status, err := os.ReadFile("/proc/self/status")
		_, rest, found := strings.Cut(string(status), "RssFile:")
		_, _ = fmt.Sscan(rest, &kB)
		if err != nil || !found {
			t.Skip("this system does not report RssFile")
		}
		return kB
	}
	smaps, _ := os.ReadFile("/proc/self/smaps")
	memory, err := os.Open("/proc/self/mem")
	if err != nil {
		t.Skip(err)
	}
	defer memory.Close()
	for _, code := range cleanMappings(string(smaps), reflect.ValueOf(dropProgramPages).Pointer()) {
		_, _ = io.Copy(io.Discard, io.NewSectionReader(memory, int64(code.begin), int64(code.end-code.begin))) // makes it resident
	}

	before := residentKB()
	dropProgramPages()
	if after := residentKB(); after > before/2 {
		t.Errorf("%d kB of %d kB are still resident, want at most half", after, before)
	}
}
