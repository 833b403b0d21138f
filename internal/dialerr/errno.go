package dialerr

import (
	"errors"
	"slices"
	"syscall"
)

// IsRefused reports whether err means that the connection was refused because nothing listens at
// the address.
func IsRefused(err error) bool { return isAny(err, syscall.ECONNREFUSED, errWSARefused) }

// IsInUse reports whether err means that the address is already in use.
func IsInUse(err error) bool { return isAny(err, syscall.EADDRINUSE, errWSAInUse) }

// IsReset reports whether err means that the peer closed the connection abruptly, as with a
// connection reset or a broken pipe.
func IsReset(err error) bool {
	return isAny(err, syscall.ECONNRESET, syscall.EPIPE, errWSAAborted, errWSAReset)
}

// Windows Sockets has its own error numbers, so syscall.ECONNREFUSED and the like never occur on
// Windows. No other system uses numbers this high.
const (
	errWSAInUse   syscall.Errno = 10048
	errWSAAborted syscall.Errno = 10053
	errWSAReset   syscall.Errno = 10054
	errWSARefused syscall.Errno = 10061
)

func isAny(err error, numbers ...syscall.Errno) bool {
	return slices.ContainsFunc(numbers, func(number syscall.Errno) bool { return errors.Is(err, number) })
}
