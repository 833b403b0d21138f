//go:build !linux

package filestore

import "context"

// This system has no inotify, so a watch only polls.

func holdInotify() (release func()) { return func() {} }

func (election) awaitEvent(context.Context, string) {}
