//go:build unix

package run

import (
	"fmt"
	"regexp"
	"strconv"

	"golang.org/x/sys/unix"
)

// descriptorPath matches the path with which a shell replaces <(COMMAND) or >(COMMAND).
var descriptorPath = regexp.MustCompile(`/(?:dev|proc/self)/fd/([0-9]+)`)

// checkPipedArguments fails if a command's arguments name a pipe that it may have read, so that a
// repeat would get only the rest. It looks only at the descriptors that are named, because a command
// can inherit pipes that are not its input, such as make's jobserver.
func checkPipedArguments(args []string) error {
	for _, arg := range args {
		for _, match := range descriptorPath.FindAllStringSubmatch(arg, -1) {
			fd, _ := strconv.Atoi(match[1])
			if fd != unix.Stdin && isInheritedInputPipe(fd) { // commandInput checks standard input
				return fmt.Errorf("%s is a pipe from which the job may have read; move <(...) into the job's script", match[0])
			}
		}
	}
	return nil
}

// isInheritedInputPipe reports whether a command inherits fd as the reading end of a pipe. This
// process's own descriptors are closed on exec.
func isInheritedInputPipe(fd int) bool {
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil || stat.Mode&unix.S_IFMT != unix.S_IFIFO {
		return false
	}
	descriptorFlags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	statusFlags, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	return descriptorFlags&unix.FD_CLOEXEC == 0 && statusFlags&unix.O_ACCMODE == unix.O_RDONLY
}
