package dialerr

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
)

// wrapped wraps an error in the way that package net does.
func wrapped(number syscall.Errno) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", number)}
}

func TestErrorsOfEverySystem(t *testing.T) {
	for name, kind := range map[string]struct {
		is      func(error) bool
		numbers []syscall.Errno // this system's and Windows's
	}{
		"refused": {IsRefused, []syscall.Errno{syscall.ECONNREFUSED, 10061}},
		"in use":  {IsInUse, []syscall.Errno{syscall.EADDRINUSE, 10048}},
		"hung up": {IsReset, []syscall.Errno{syscall.ECONNRESET, syscall.EPIPE, 10053, 10054}},
	} {
		for _, number := range kind.numbers {
			if !kind.is(wrapped(number)) {
				t.Errorf("%s(errno %d, %v) = false, want true", name, number, number)
			}
		}
		for _, other := range []error{nil, errors.New("connection refused"), wrapped(syscall.ENOENT)} {
			if kind.is(other) {
				t.Errorf("%s(%v) = true, want false", name, other)
			}
		}
	}
}
