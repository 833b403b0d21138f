package instance

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"example.com/leaderelection/cmd/leader/internal/stores"
)

// checkSandbox makes the system call that a store needs only for a lease, so that a sandbox that denies
// it, as systemd's SystemCallFilter=~@sync does, stops this process at its start and not in a failover.
func checkSandbox(store stores.Store) error {
	if _, isDirectory := store.Listable.(stores.Directory); !isDirectory {
		return nil
	}
	// With an invalid descriptor, the call passes the filter without waiting for a disk.
	if err := unix.Fsync(-1); err != nil && !errors.Is(err, unix.EBADF) {
		return fmt.Errorf("a file:// store needs the system call fsync: %w\n  Allow it in the seccomp filter; under systemd, that is the group @sync", err)
	}
	return nil
}
