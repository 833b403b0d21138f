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

// dropProgramPages removes this program's code and constants from its resident memory. Pages that
// are still needed are faulted back in from the page cache.
//
// Most of the executable is resident after startup, because the initializers of 300 packages touch
// pages all over it, and the kernel maps 64 KB or more around each touched page. That memory would
// make this process a likelier victim of the OOM killer.
func dropProgramPages() {
	const constant = "/proc/self/smaps"
	code, constants := reflect.ValueOf(dropProgramPages).Pointer(), uintptr(unsafe.Pointer(unsafe.StringData(constant)))
	smaps, _ := os.ReadFile(constant)
	for _, part := range cleanMappings(string(smaps), code, constants) {
		// Best effort.
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, part.begin, part.end-part.begin, unix.MADV_DONTNEED)
	}
}

// mapping is a range of addresses.
type mapping struct{ begin, end uintptr }

// cleanMappings returns the mappings in smaps that contain one of the addresses and are identical
// to their backing file. Dropping any other mapping would discard what an executable packer or a
// debugger has written to it.
func cleanMappings(smaps string, addresses ...uintptr) (parts []mapping) {
	var part mapping
	wanted := false
	for line := range strings.Lines(smaps) {
		switch words := strings.Fields(line); {
		case len(words) >= 5 && !strings.HasSuffix(words[0], ":"): // addresses, permissions, offset, device, inode, path
			_, _ = fmt.Sscanf(words[0], "%x-%x", &part.begin, &part.end)
			wanted = words[4] != "0" && !strings.Contains(words[1], "w") &&
				slices.ContainsFunc(addresses, func(address uintptr) bool { return part.begin <= address && address < part.end })
		case wanted && slices.Equal(words, []string{"Anonymous:", "0", "kB"}):
			parts = append(parts, part)
		}
	}
	return parts
}
