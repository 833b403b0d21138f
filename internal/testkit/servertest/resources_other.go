//go:build !linux

package servertest

func hasSharedMemory() bool { return false }
