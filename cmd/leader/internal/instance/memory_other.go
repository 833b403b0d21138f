//go:build !linux

package instance

// dropProgramPages does nothing, because it matters only to Linux's OOM killer.
func dropProgramPages() {}
