//go:build !linux

package instance

// dropProgramPages does nothing: it is for the way in which Linux chooses whom to kill.
func dropProgramPages() {}
