//go:build !linux

package filestore

import "errors"

// Marks need locks on directories that belong to a descriptor, which only Linux is known to offer.

func (election) anchors() []anchor { return nil }

func (anchor) lock(int64) (unlock func(), err error) { return nil, errors.ErrUnsupported }

func (anchor) locked() ([]int64, error) { return nil, errors.ErrUnsupported }
