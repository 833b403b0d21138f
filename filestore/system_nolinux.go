//go:build !linux

package filestore

import (
	"errors"
	"os"
	"time"
)

// Outside Linux, the standard library offers neither a monotonic clock that processes share nor the
// locks that marks need.

func readClocks() reading { return reading{Wall: time.Now().Round(0)} }

func lockByte(*os.File, int64) error { return errors.ErrUnsupported }

func findLockedByte(*os.File, int64, int64) (offset int64, found bool, err error) {
	return 0, false, errors.ErrUnsupported
}
