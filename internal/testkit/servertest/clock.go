package servertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"example.com/leaderelection/internal/testkit/must"
)

// clockShim is C code that replaces the C library's wall clock. It sets the clock ahead by one
// second for each byte in the file at the path OFFSET. The offset is stored as a file size because
// a size can be changed and read atomically. The code avoids stat, because some servers in "make
// test-servers" use an older C library that does not export it.
const clockShim = `
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now) {
	int result = syscall(SYS_clock_gettime, clock, now);
	int offset = clock == CLOCK_REALTIME ? open(OFFSET, O_RDONLY) : -1;
	if (offset >= 0) {
		now->tv_sec += lseek(offset, 0, SEEK_END);
		close(offset);
	}
	return result;
}

int gettimeofday(struct timeval *now, void *zone) {
	struct timespec exact;
	int result = clock_gettime(CLOCK_REALTIME, &exact);
	now->tv_sec = exact.tv_sec;
	now->tv_usec = exact.tv_nsec / 1000;
	return result;
}

time_t time(time_t *result) {
	struct timespec exact;
	clock_gettime(CLOCK_REALTIME, &exact);
	if (result) *result = exact.tv_sec;
	return exact.tv_sec;
}
`

// DetachClock gives the server a separate wall clock from its next start. The returned function
// steps that clock forward by whole seconds, and leaves the machine's clock alone.
func (s *Server) DetachClock() (step func(by time.Duration)) {
	s.T.Helper()
	if _, err := exec.LookPath("cc"); err != nil || runtime.GOOS != "linux" {
		s.T.Skip("stepping a server's clock needs Linux and a C compiler")
	}
	shim, offset := filepath.Join(s.Dir, "clock.so"), filepath.Join(s.Dir, "offset")
	must.Succeed(s.T, os.WriteFile(offset, nil, 0o644))
	compile := exec.Command("cc", "-shared", "-fPIC", `-DOFFSET="`+offset+`"`, "-o", shim, "-x", "c", "-")
	compile.Stdin = strings.NewReader(clockShim)
	must.Run(s.T, compile)
	must.Succeed(s.T, os.Chmod(shim, 0o755)) // the server may run as another user

	plain := s.Command
	s.Command = func() *exec.Cmd {
		command := plain()
		command.Env = append(command.Environ(), "LD_PRELOAD="+shim)
		return command
	}
	var ahead time.Duration
	return func(by time.Duration) {
		ahead += by
		must.Succeed(s.T, os.Truncate(offset, int64(ahead/time.Second)))
		time.Sleep(10 * time.Millisecond) // Valkey 9.1 reads the wall clock only once per millisecond
	}
}
