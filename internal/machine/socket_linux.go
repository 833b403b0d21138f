package machine

import (
	"crypto/rand"
	"errors"
	"os"
	"runtime"
	"syscall"
)

// Each container in a pod has its own PID namespace and gets a new one on every restart, but the
// containers share a network namespace that outlives them. An abstract socket in that namespace is
// reachable for exactly as long as a process holds it open, so it shows whether the process is
// alive.

// openSocket opens an abstract socket with a random name, which stays open for the life of this
// process.
func openSocket() (network, name string, err error) {
	name = rand.Text()
	network, err = withSocket(name, syscall.Bind, true)
	return network, name, err
}

// isGone reports whether the named socket provably no longer exists in the given network namespace.
func isGone(network, name string) bool {
	here, err := withSocket(name, syscall.Connect, false)
	return here == network && errors.Is(err, syscall.ECONNREFUSED)
}

// withSocket creates a Unix socket, and passes it to the do function together with the abstract
// socket address for name. It then closes the socket, unless keep is true and do succeeded.
//
// It returns the network namespace in which the socket was created. The caller cannot look that up
// separately, because each thread can be in a different namespace.
func withSocket(name string, do func(fd int, address syscall.Sockaddr) error, keep bool) (network string, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	network, err = os.Readlink("/proc/thread-self/ns/net")
	if err != nil {
		return "", err
	}
	kind := syscall.SOCK_DGRAM | syscall.SOCK_CLOEXEC
	if keep {
		kind = syscall.SOCK_DGRAM // let children inherit it, since any of them could continue the work
	}
	fd, err := syscall.Socket(syscall.AF_UNIX, kind, 0)
	if err != nil {
		return "", err
	}
	err = do(fd, &syscall.SockaddrUnix{Name: "@leaderelection/" + name})
	if err != nil || !keep {
		_ = syscall.Close(fd)
	}
	return network, err
}
