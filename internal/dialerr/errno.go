package dialerr

import (
	"errors"
	"slices"
	"syscall"
)

// IsRefused reports whether nobody listens at the address.
func IsRefused(err error) bool { return isOne(err, syscall.ECONNREFUSED, errWSARefused) }

// IsInUse reports whether somebody else listens at the address.
func IsInUse(err error) bool { return isOne(err, syscall.EADDRINUSE, errWSAInUse) }

// IsHungUp reports whether the other side has closed the connection without a word.
func IsHungUp(err error) bool {
	return isOne(err, syscall.ECONNRESET, syscall.EPIPE, errWSAAborted, errWSAReset)
}

// Windows Sockets has its own error numbers, so syscall.ECONNREFUSED and the like never occur on
// Windows. No other system uses numbers this high.
const (
	errWSAInUse   syscall.Errno = 10048
	errWSAAborted syscall.Errno = 10053
	errWSAReset   syscall.Errno = 10054
	errWSARefused syscall.Errno = 10061
)

func isOne(err error, numbers ...syscall.Errno) bool {
	return slices.ContainsFunc(numbers, func(number syscall.Errno) bool { return errors.Is(err, number) })
}
