package machine

import (
	"context"
	"strings"
)

// Process returns a name for this process that another process on the same machine can pass to
// [Real.Watch] to detect its death. It returns "" if the system does not support that.
func (Real) Process() string { return self().String() }

// Watch returns a channel that is closed once the named process and all its threads are proven
// dead. It stops watching when ctx is canceled.
//
// Watch returns nil if it has no way to detect the death, for example because the name refers to
// this process or to one on another machine, or because the system does not provide the
// information. A later call for the same name may still succeed.
//
// Only two things count as proof: the kernel reports that the process does not exist, or a socket
// that the process has opened for this purpose, and keeps open for its whole life, is gone (see
// socket_linux.go). Watch does not rely on /proc, which can hide live processes (hidepid) and can
// list a process as a zombie while its threads still run.
func (Real) Watch(ctx context.Context, name string) <-chan struct{} {
	own, other := self(), parse(name)
	switch {
	case own == (identity{}) || other.boot != own.boot:
		return nil
	case other.pids == own.pids && other.pid != own.pid:
		return watch(ctx, other.pid, func() bool { return isGone(other.network, other.socket) })
	case isGone(other.network, other.socket):
		// The process ran in another container of this pod, ran in this container before it was
		// restarted, or had the PID that this process has now.
		return closed
	default:
		return nil
	}
}

// WatchPID is like [Real.Watch] for a currently running process, identified by its PID in this
// process's PID namespace.
func WatchPID(ctx context.Context, pid string) <-chan struct{} {
	return watch(ctx, pid, func() bool { return true })
}

// identity identifies a process. No field contains a space.
type identity struct {
	boot    string // the kernel's boot ID and the host name
	pids    string // the PID namespace of pid
	pid     string
	network string // the network namespace of socket
	socket  string
}

func (i identity) String() string {
	if i == (identity{}) {
		return ""
	}
	return strings.Join([]string{i.boot, i.pids, i.pid, i.network, i.socket}, " ")
}

// parse is the inverse of identity.String. For a malformed name it returns the zero identity, whose
// death can never be proven.
func parse(name string) identity {
	parts := strings.Split(name, " ")
	if len(parts) != 5 {
		return identity{}
	}
	return identity{parts[0], parts[1], parts[2], parts[3], parts[4]}
}

var closed = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()
