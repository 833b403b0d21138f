//go:build !linux

package filestore

import "errors"

// On Linux, a leader locks directories as evidence of its lease; see marks.go. That requires locks
// on directories that are owned by a file descriptor instead of a process. No other system is known
// to offer such locks, so these functions are stubs.

func (election) anchors() []anchor { return nil }

func (anchor) lock(int64) (unlock func(), err error) { return nil, errors.ErrUnsupported }

func (anchor) locked() ([]int64, error) { return nil, errors.ErrUnsupported }
