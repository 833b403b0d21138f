package instance

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// dropProgramPages takes this program's code and constants out of its resident memory. What it needs comes back by
// itself, from the page cache.
//
// The initialisers of 300 packages have touched a page here and there, and the kernel has mapped 64 KB or more
// around each: most of the file. That counts against leader when the kernel chooses whom to kill.
func dropProgramPages() {
	const constant = "/proc/self/smaps"
	code, constants := reflect.ValueOf(dropProgramPages).Pointer(), uintptr(unsafe.Pointer(unsafe.StringData(constant)))
	smaps, _ := os.ReadFile(constant)
	for _, part := range unchanged(string(smaps), code, constants) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, part.begin, part.end-part.begin, unix.MADV_DONTNEED) // it only saves memory
	}
}

// mapping is a range of addresses.
type mapping struct{ begin, end uintptr }

// unchanged returns the mappings of smaps that hold one of the addresses, and are the same as their file. Others
// would lose what a packer has unpacked there, or a debugger has written.
func unchanged(smaps string, addresses ...uintptr) (parts []mapping) {
	var part mapping
	wanted := false
	for line := range strings.Lines(smaps) {
		switch words := strings.Fields(line); {
		case len(words) >= 5 && !strings.HasSuffix(words[0], ":"): // addresses, rights, offset, device, inode, and a path
			_, _ = fmt.Sscanf(words[0], "%x-%x", &part.begin, &part.end)
			wanted = words[4] != "0" && !strings.Contains(words[1], "w") &&
				slices.ContainsFunc(addresses, func(address uintptr) bool { return part.begin <= address && address < part.end })
		case wanted && slices.Equal(words, []string{"Anonymous:", "0", "kB"}):
			parts = append(parts, part)
		}
	}
	return parts
}
